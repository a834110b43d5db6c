export function publishSection(text: string, path?: string | URL): void;

import packageFile from "../../package.json" with { type: "json" };

/** The version that all Mesh packages share, fixed at build time. */
export const serverVersion: string = packageFile.version;

/** A name as every view shows it: with its namespace, unless that is the default. */
export const inNamespace = (namespace: string, name: string): string =>
  namespace === "default" || namespace === "" ? name : `${namespace}/${name}`;

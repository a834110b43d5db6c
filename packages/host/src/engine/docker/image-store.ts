import type { ImageStore, StoredImage } from "../engine.ts";
import { type Connection, withTimeout } from "./connection.ts";

interface Described {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null | undefined;
  readonly RepoDigests?: readonly string[] | null | undefined;
}

export function dockerImageStore(connection: Connection): ImageStore {
  const { docker } = connection;
  const listImages = () => withTimeout(connection, docker.listImages({ all: true }));
  return {
    list: async () => (await listImages()).map(imageOf),
    async find(name) {
      const found = await unlessAbsent(withTimeout(connection, docker.getImage(name).inspect()));
      return found && imageOf(found);
    },
    async usedIds() {
      const containers = await withTimeout(connection, docker.listContainers({ all: true }));
      const parents = (await listImages()).flatMap(({ ParentId }) => ParentId || []);
      return new Set([...containers.map(({ ImageID }) => ImageID), ...parents].map(plainId));
    },
    async remove(name) {
      await unlessAbsent(withTimeout(connection, docker.getImage(name).remove({ noprune: true })));
    },
  };
}

function imageOf({ Id, RepoTags, RepoDigests }: Described): StoredImage {
  const names = [...(RepoTags ?? []), ...(RepoDigests ?? [])];
  return { id: plainId(Id), names: names.filter((name) => !name.startsWith("<none>")) };
}

/** Podman leaves out the algorithm in some responses. */
const plainId = (id: string): string => id.replace(/^sha256:/, "");

async function unlessAbsent<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if ((error as { statusCode?: number }).statusCode === 404) return undefined;
    throw error;
  }
}

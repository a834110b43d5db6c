import {
  command,
  environment,
  image,
  type MapWords,
  mode,
  name,
  PATH,
  place,
  quantities,
  readOnly,
  resources,
  schedule,
  target,
} from "./field-words.ts";
import { JOB_WORDS } from "./job-words.ts";

/** What an editor shows for each field, by the title of its map in the schema. */
export const WORDS: Readonly<Record<string, MapWords>> = {
  module: {
    kind: { description: "The kind of manifest. It is optional.", examples: ["Module"] },
    module: name("The module's name"),
    version: { description: "The version of this format.", examples: [1] },
    account: {
      description: "The account. Only the module's name is allowed, which is also the default.",
      examples: ["kometa"],
    },
    resources: {
      description: "The directories, files and containers of the module, applied in this order.",
      examples: [[{ type: "directory", path: "/var/lib/mesh/kometa" }]],
    },
  },
  directory: {
    type: { description: "A directory.", examples: ["directory"] },
    ...place,
    mode: { ...mode, examples: ["0750"], default: "0750" },
  },
  file: {
    type: { description: "A file with this content.", examples: ["file"] },
    ...place,
    mode: { ...mode, examples: ["0640"], default: "0640" },
    content: {
      description: "The content of the file. Write it as a block after | to keep line breaks.",
      examples: ["cache: true\n"],
    },
  },
  container: {
    type: {
      description: "A container that runs as a service, once, or on a schedule.",
      examples: ["container"],
    },
    name: name("The container's name"),
    image,
    command,
    environment,
    secrets: {
      description: "Variables from secrets of the namespace default. A service cannot have any.",
      examples: [[{ name: "tracker", key: "token", env: "TOKEN" }]],
    },
    volumes: {
      description: "Directories of this module that are mounted in the container.",
      examples: [[{ source: "/var/lib/mesh/kometa", target: "/config" }]],
    },
    resources: {
      ...resources,
      description: `${resources.description} Only the host's maximum limits an absent one.`,
    },
    "run-once": {
      description:
        "If true, the container runs once. The resources after it wait until it has succeeded. " +
        "It cannot be combined with schedule.",
      examples: [true],
      default: false,
    },
    schedule: {
      ...schedule,
      description: `When the container runs, in UTC. ${schedule.description}`,
    },
  },
  "step secret": {
    name: { description: "The name of the secret.", examples: ["tracker"] },
    key: { description: "The key in the secret.", examples: ["token"], default: "value" },
    env: { description: "The environment variable that gets the value.", examples: ["TOKEN"] },
  },
  volume: {
    source: {
      description: "A directory that this module declares, or a path in it.",
      examples: ["/var/lib/mesh/kometa"],
      pattern: PATH,
    },
    target,
    readOnly,
  },
  resources: quantities,
  ...JOB_WORDS,
};

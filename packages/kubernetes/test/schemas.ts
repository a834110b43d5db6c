import { Deployment } from "kubernetes-models/apps/v1/Deployment";
import { CronJob } from "kubernetes-models/batch/v1/CronJob";
import { Job } from "kubernetes-models/batch/v1/Job";
import { ConfigMap } from "kubernetes-models/v1/ConfigMap";
import type { KubernetesObject } from "../src/index.ts";

const MODELS = { Deployment, CronJob, Job, ConfigMap } as Record<
  string,
  new (
    data: never,
  ) => { validate(): void; toJSON(): unknown }
>;

/** Checks an object by the OpenAPI schemas of Kubernetes; throws what they refuse. */
export function validate(object: KubernetesObject): void {
  const Model = MODELS[object.kind];
  if (Model === undefined) throw new Error(`no schema for ${object.kind}`);
  new Model(object as never).validate();
}

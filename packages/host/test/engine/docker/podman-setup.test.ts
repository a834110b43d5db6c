import { expect, it } from "vitest";
import { recordsStops, setupWarnings } from "../../../src/engine/docker/podman-setup.ts";
import { SHIPPED_DROP_IN, systemdFolderWith } from "../../support/podman-drop-ins.ts";

const BOTH = ["system", "user"];

it.each([
  ["4.7.0", BOTH, []],
  ["4.10.0", BOTH, []],
  ["14.1.0", BOTH, []],
  ["4.6.2", BOTH, [/4\.7 or later/]],
  ["3.4.4", BOTH, [/4\.7 or later/]],
  ["5.8.2", ["system"], [/installs \S+\/user\/\S+, and reloads/]],
  ["5.8.2", ["user"], [/installs \S+\/system\/\S+, and reloads/]],
  ["5.4.2", [], [/\/system\/\S+ and \S+\/user\//]],
  ["4.3.1", [], [/4\.7 or later/, /Prepare Podman/]],
])("Podman %s with the drop-in for %j gets the advice %s", async (version, scopes, advice) => {
  const systemdFolder = systemdFolderWith(scopes);
  const setup = { socketPath: `${systemdFolder}/absent.sock`, version, systemdFolder };
  const given = (await setupWarnings(setup)).map(({ help }) => help);
  expect(given).toEqual(advice.map((pattern) => expect.stringMatching(pattern)));
  expect(await recordsStops(setup)).toBe(advice.length === 0);
});

it("another file under the drop-in's name does not count", async () => {
  const systemdFolder = systemdFolderWith(BOTH, new URL("mesh-agent.service", SHIPPED_DROP_IN));
  const setup = { socketPath: `${systemdFolder}/absent.sock`, version: "5.8.2", systemdFolder };
  expect(await recordsStops(setup)).toBe(false);
  expect(await setupWarnings(setup)).toMatchObject([{ message: expect.stringMatching(/lacks/) }]);
});

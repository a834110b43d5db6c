import { hideSecrets, isSecretVariable } from "@mesh/input";
import { describe, expect, it } from "vitest";

describe("a secret in a command", () => {
  it.each([
    ["curl -u joe:s3cret https://x.org", "curl -u joe:*** https://x.org"],
    ["curl -H 'Authorization: Bearer s3cret' x.org", "curl -H 'Authorization: Bearer ***' x.org"],
    ["psql postgres://joe:s3cret@db/shop", "psql postgres://joe:***@db/shop"],
    [`curl -d '{"password": "s3cret"}' x.org`, `curl -d '{"password": ***' x.org`],
    ["curl 'https://x.org/?token=s3cret&a=b'", "curl 'https://x.org/?token=***&a=b'"],
    ["env A=b RESTIC_PASSWORD=s3cret restic", "env A=b RESTIC_PASSWORD=*** restic"],
  ])("%s", (command, shown) => {
    expect(hideSecrets(command).text).toBe(shown);
  });

  it.each([
    'PGPASSWORD="$(cat "$MESH_SECRETS/db")" pg_dump',
    "PASSWORD=$DB_PASSWORD run --token $TOKEN",
    "SSH_KEY=/home/joe/.ssh/id rsync a b",
    "PGPASSFILE=/home/joe/.pgpass pg_dump --no-password shop",
    "BYPASS=1 sort --key 2 https://x.org:80/a@b",
    "echo the token is new",
  ])("is not seen in: %s", (command) => {
    expect(hideSecrets(command)).toEqual({ text: command, names: [] });
  });
});

it.each([
  ["mysql -P3307 -ps3cret", "mysql -P3307 -p***"],
  ["psql postgres://joe:p@ss99@db/shop", "psql postgres://joe:***@db/shop"],
  [String.raw`curl x.org/?token=s3cret\&a=b`, String.raw`curl x.org/?token=***\&a=b`],
])("%s loses only its password", (command, shown) => {
  expect(hideSecrets(command).text).toBe(shown);
});

it.each([
  ["DB_PASSWORD", "$ecret99", true],
  ["DB_PASSWORD", "$2y$10$abc", true],
  ["AWS_SECRET_ACCESS_KEY", `/k3mdeng/${"A".repeat(31)}`, true],
  ["DB_PASSWORD", "$OTHER", false],
  ["SSH_KEY", "/home/joe/.ssh/id", false],
])("the variable %s=%s is a secret: %s", (name, value, isSecret) => {
  expect(isSecretVariable(name, value)).toBe(isSecret);
});

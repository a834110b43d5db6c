// The Bun of conda-forge contains no SQLite, and must be told where its environment has one.
const { existsSync } = require("node:fs");
const { join } = require("node:path");

const library = join(process.execPath, "../../lib/libsqlite3.so");
if (existsSync(library)) process.getBuiltinModule("bun:sqlite").Database.setCustomSQLite(library);

// A store adopts the SQLite driver that its process has loaded. Test files that share a process
// therefore need the one with which some of them open their own connections.
import "@photostructure/sqlite";

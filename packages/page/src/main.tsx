import "./styles/base.css";
import "./styles/views.css";
import "./styles/actions.css";
import "./styles/jobs.css";
import "./styles/job-details.css";
import { type About, describePause, type Pause } from "@mesh/views";
import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { resumeAll } from "./api/actions.ts";
import { follow, signIn, useData, useLink, useNow } from "./api/connection.ts";
import { Actions } from "./components/action-dialog.tsx";
import { ActionButton, to, zoneName } from "./components/kit.tsx";
import { TryView } from "./playground/view.tsx";
import { clock, moment } from "./times.ts";
import { JobView } from "./views/job.tsx";
import { JobsView } from "./views/jobs.tsx";
import { NodesView } from "./views/nodes.tsx";
import { ScheduleView } from "./views/schedule.tsx";
import { SchedulesView } from "./views/schedules.tsx";

/** The part of the address after `#`, so that the page works under any path. */
function useRoute() {
  const [hash, set] = useState(location.hash);
  useEffect(() => {
    const read = (): void => {
      set(location.hash);
      scrollTo(0, 0);
      document.querySelector<HTMLElement>("main")?.focus();
    };
    addEventListener("hashchange", read);
    return () => removeEventListener("hashchange", read);
  }, []);
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  const [view = "", namespace = "", name = ""] = path.split("/").map(decodeURIComponent);
  /** Changes what comes after the path, without a step back for each. */
  const onParams = (next: URLSearchParams): void => {
    const changed = `#/${path}?${next}`;
    history.replaceState(null, "", changed);
    set(changed);
  };
  return { view, namespace, name, params: new URLSearchParams(query), onParams };
}

function App() {
  const route = useRoute();
  const { view, name } = route;
  const { state } = useLink();
  const { value: about } = useData<About>("about");
  useEffect(() => {
    document.title = [name, about?.title].filter(Boolean).join(" · ") || "Mesh";
  }, [name, about]);
  const tabs = [
    { name: "Schedules", href: to.schedules, isOn: view === "" || view === "schedules" },
    { name: "Jobs", href: to.jobs, isOn: view === "jobs" },
    ...(about?.parts.includes("nodes")
      ? [{ name: "Nodes", href: to.nodes, isOn: view === "nodes" }]
      : []),
    { name: "Try an expression", href: "#/try", isOn: view === "try" },
  ];
  const isOpen = state !== "signedOut" || view === "try";
  return (
    <>
      <header class="top">
        <strong>{about?.title ?? "Mesh"}</strong>
        <nav aria-label="Views">
          {tabs.map((tab) => (
            <a key={tab.name} href={tab.href} aria-current={tab.isOn ? "page" : undefined}>
              {tab.name}
            </a>
          ))}
        </nav>
        {about?.isReadOnly ? <span>Read-only</span> : null}
        <Clock />
      </header>
      <main tabIndex={-1} class={about?.isReadOnly ? "readonly" : ""}>
        {/* A list begins with what needs a person; its name is for those who hear the page. */}
        {isOpen && name === "" && view !== "try" ? (
          <h1 class="hidden">{tabs.find(({ isOn }) => isOn)?.name}</h1>
        ) : null}
        {about?.pause === undefined ? null : <PauseBanner pause={about.pause} />}
        {isOpen ? <View {...route} about={about} /> : <SignIn />}
      </main>
      <Actions />
    </>
  );
}

function View({
  view,
  namespace,
  name,
  params,
  onParams,
  about,
}: ReturnType<typeof useRoute> & { readonly about: About | undefined }) {
  if (view === "try") return <TryView params={params} onParams={onParams} />;
  if (view === "nodes") return <NodesView />;
  if (view === "jobs") {
    return name === "" ? (
      <JobsView params={params} onParams={onParams} about={about} />
    ) : (
      <JobView namespace={namespace} id={name} about={about} />
    );
  }
  return name === "" ? (
    <SchedulesView pause={about?.pause} />
  ) : (
    <ScheduleView namespace={namespace} name={name} />
  );
}

/** That nothing starts must be seen wherever one looks. */
function PauseBanner({ pause }: { readonly pause: Pause }) {
  const now = useNow();
  return (
    <p class="card held row" role="status">
      <span>
        <strong>All schedules are paused</strong> {describePause(pause, (at) => moment(at, now))}.
      </span>
      <span class="push">
        <ActionButton action={resumeAll} kind="main" />
      </span>
    </p>
  );
}

/** Says whether what is shown is true now, and since when it may not be. */
function Clock() {
  const { state, since } = useLink();
  const now = useNow();
  const said = {
    opening: "connecting",
    live: "live",
    away: `disconnected since ${clock(since)}`,
    signedOut: "signed out",
  };
  return (
    <p class="clock" role="status">
      <span class={`light ${state}`}>{said[state]}</span>
      <span class="quiet">
        {zoneName} · <span class="numbers">{clock(now)}</span>
      </span>
    </p>
  );
}

function SignIn() {
  const [token, setToken] = useState("");
  const { isRefused } = useLink();
  return (
    <form
      class="card signin"
      onSubmit={(event) => {
        event.preventDefault();
        signIn(token);
      }}
    >
      <h1>Sign in</h1>
      <label>
        Access token
        <input
          type="password"
          autocomplete="current-password"
          value={token}
          onInput={(event) => setToken(event.currentTarget.value)}
        />
      </label>
      {isRefused ? (
        <p class="bad" role="alert">
          Invalid token.
        </p>
      ) : null}
      <button type="submit" class="main">
        Sign in
      </button>
    </form>
  );
}

void follow();
render(<App />, document.body);

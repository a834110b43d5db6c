import "../styles/overview.css";
import "../styles/records.css";
import type { Attention, HandlerOverview, Overview } from "@mesh/views";
import type { ComponentProps } from "preact";
import { useData } from "../api/data.ts";
import { to } from "../api/links.ts";
import { withParam } from "../api/route.ts";
import { ActivityCharts } from "../charts/activity.tsx";
import { AttentionList } from "../components/attention.tsx";
import { FailureGroups } from "../components/failure-groups.tsx";
import { Empty, Loading } from "../components/kit.tsx";
import { useNow } from "../components/now.ts";
import { RetryGroups } from "../components/retry-groups.tsx";
import { countOf } from "../format/words.ts";
import { BacklogCard } from "../overview/backlog.tsx";
import { ageOf, Totals } from "../overview/counts.tsx";
import { GroupLimitsTable } from "../overview/group-limits.tsx";
import { GroupTable } from "../overview/group-table.tsx";
import { HandlerBadges } from "../overview/handler-state.tsx";
import { HandlerTable } from "../overview/handler-table.tsx";
import { LimitsCard } from "../overview/limits.tsx";
import { PauseButton, PauseList } from "../overview/pauses.tsx";

const SHOWN_ERRORS = 8;
/** The overview has two lists of errors, so each reads fewer Jobs than in the Job list. */
const MAX_JOBS = 500;

/** The state of the whole queue, or of the handler in the parameter `work`. */
export function OverviewView(props: {
  readonly params: URLSearchParams;
  readonly pushParams: (next: URLSearchParams) => void;
  readonly replaceParams: (next: URLSearchParams) => void;
}) {
  const onSearch = (search: string): void =>
    props.replaceParams(withParam(props.params, "search", search));
  const work = props.params.get("work") || undefined;
  const { value: overview } = useData<Overview>("queue/overview");
  const handler = overview?.handlers.find((one) => one.work === work);
  const counts = (work === undefined ? overview : handler)?.counts;
  return (
    <>
      {work === undefined ? null : <HandlerHeader work={work} handler={handler} />}
      {overview === undefined ? (
        <Loading />
      ) : (
        <div key={work}>
          {work === undefined ? (
            <AllHandlers
              overview={overview}
              search={props.params.get("search") ?? ""}
              onSearch={onSearch}
            />
          ) : (
            <OneHandler handler={handler} asOf={overview.asOf} />
          )}
          {counts?.failed ? (
            <>
              <h2>Failures by error</h2>
              <FailureGroups filter={{ work }} limit={SHOWN_ERRORS} maxJobs={MAX_JOBS} />
            </>
          ) : null}
          <ActivityCharts params={props.params} onParams={props.pushParams} />
        </div>
      )}
    </>
  );
}

export function AllHandlers(props: ComponentProps<typeof HandlerTable>) {
  const { overview } = props;
  const [oldest] = overview.handlers.flatMap(({ oldestDueAt }) => oldestDueAt ?? []).sort();
  const { value: attention } = useData<readonly Attention[]>("attention");
  const now = useNow();
  return (
    <>
      <BacklogCard backlog={overview.backlog} handlers={overview.handlers} />
      <Totals
        counts={overview.counts}
        lost={overview.handlers.reduce((sum, { lost = 0 }) => sum + lost, 0)}
        backlog={overview.backlog}
        oldestAge={ageOf(oldest, overview.asOf)}
      />
      <AttentionList attention={attention} now={now} hasQueue={true} />
      <RetryGroups maxJobs={MAX_JOBS} />
      <HandlerTable {...props} />
    </>
  );
}

function HandlerHeader(props: {
  readonly work: string;
  readonly handler: HandlerOverview | undefined;
}) {
  const { work, handler } = props;
  return (
    <>
      <nav aria-label="Breadcrumb">
        <a href={to.overview}>Overview</a> /
      </nav>
      <header class="row">
        <h1>{work}</h1>
        {handler === undefined ? null : (
          <>
            <HandlerBadges handler={handler} />
            <div class="row push">
              <a class="button" href={to.workersOf(work)}>
                {countOf(handler.workers, "worker")}
              </a>
              <PauseButton handler={handler} />
            </div>
          </>
        )}
      </header>
    </>
  );
}

export function OneHandler(props: {
  readonly handler: HandlerOverview | undefined;
  readonly asOf: string;
}) {
  const { handler, asOf } = props;
  if (handler === undefined) {
    return <Empty>No Job or worker has a handler with this name.</Empty>;
  }
  const { work, backlog, counts, lost, oldestDueAt } = handler;
  return (
    <>
      <PauseList handler={handler} />
      <BacklogCard backlog={backlog} handlers={[handler]} work={work} />
      <Totals
        counts={counts}
        lost={lost}
        backlog={backlog}
        oldestAge={ageOf(oldestDueAt, asOf)}
        work={work}
      />
      <RetryGroups work={work} maxJobs={MAX_JOBS} />
      <div class="handler-load">
        <LimitsCard handler={handler} />
        <GroupTable handler={handler} />
      </div>
      <GroupLimitsTable handler={handler} />
    </>
  );
}

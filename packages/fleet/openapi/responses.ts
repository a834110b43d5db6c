import type {
  ActiveRunsView,
  ApplyAnswer,
  AttentionItem,
  ClaimView,
  ContainerRunView,
  CronJobView,
  DecisionView,
  Deletion,
  ErrorAnswer,
  EventView,
  HealthView,
  JobView,
  JoinToken,
  ModuleView,
  NodeView,
  OutputPiece,
  OwnersView,
  PruneAnswer,
  ResumeAnswer,
  RunView,
  SecretView,
  StepView,
  TaskView,
} from "@mesh/protocol";
import type { RunView as PageRun, ScheduleView as PageSchedule } from "@mesh/scheduler";
import type {
  About,
  Attention,
  ContainerStrip,
  FailureGroups,
  History,
  HistoryRow,
  JobList,
  JobPage,
  JobRow,
  JobTotals,
  RunRow,
  SchedulePage,
  Strips,
} from "@mesh/views";

// The response types from which the schemas of the OpenAPI document are generated.

export interface Responses {
  readonly ApplyAnswer: ApplyAnswer;
  readonly OwnersView: OwnersView;
  readonly Deletion: Deletion;
  readonly PruneAnswer: PruneAnswer;
  readonly AttentionItem: AttentionItem;
  readonly ClaimView: ClaimView;
  readonly ContainerRunView: ContainerRunView;
  readonly CronJobView: CronJobView;
  readonly ActiveRunsView: ActiveRunsView;
  readonly DecisionView: DecisionView;
  readonly ErrorAnswer: ErrorAnswer;
  readonly EventView: EventView;
  readonly HealthView: HealthView;
  readonly JobView: JobView;
  readonly JoinToken: JoinToken;
  readonly ModuleView: ModuleView;
  readonly NodeView: NodeView;
  readonly OutputPiece: OutputPiece;
  readonly RunView: RunView;
  readonly SecretView: SecretView;
  readonly StepView: StepView;
  readonly TaskView: TaskView;
  readonly ResumeAnswer: ResumeAnswer;
}

/** The responses of the dashboard's API. */
export interface DashboardResponses {
  readonly About: About;
  readonly Attention: Attention;
  readonly ContainerStrip: ContainerStrip;
  readonly JobPage: JobPage;
  readonly JobList: JobList;
  readonly JobTotals: JobTotals;
  readonly FailureGroups: FailureGroups;
  readonly JobRow: JobRow;
  /** What became of an occurrence, or of several in a row that were passed over. */
  readonly PageRun: PageRun & Pick<RunRow, "why">;
  readonly PageSchedule: PageSchedule;
  readonly SchedulePage: Omit<SchedulePage, "spec"> & Pick<PageSchedule, "spec" | "owner">;
  readonly History: Omit<History, "items"> & {
    readonly items: readonly (HistoryRow & Pick<PageRun, "reason">)[];
  };
  readonly Strips: Strips;
}

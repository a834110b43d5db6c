import type {
  ApplyAnswer,
  AttentionItem,
  CronJobView,
  DecisionView,
  ErrorAnswer,
  EventView,
  HealthView,
  JobView,
  JoinToken,
  ModuleView,
  NodeView,
  OutputPiece,
  RunView,
  SecretView,
  TaskView,
} from "@mesh/protocol";
import type { RunView as PageRun, ScheduleView as PageSchedule } from "@mesh/scheduler";
import type {
  About,
  Attention,
  ContainerStrip,
  FailureGroups,
  JobList,
  JobPage,
  JobRow,
  JobTotals,
  RunRow,
  Strips,
} from "@mesh/views";

// What the server answers with: the schemas of the OpenAPI document are made of these types.

export interface Answers {
  readonly ApplyAnswer: ApplyAnswer;
  readonly AttentionItem: AttentionItem;
  readonly CronJobView: CronJobView;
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
  readonly TaskView: TaskView;
}

/** The answers of the page's API. */
export interface PageAnswers {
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
  readonly Strips: Strips;
}

package api

// MaxSummarizedRuns is how many tasks of runs a TaskSummary has for each field of OmittedTasks, and how many of the
// newest failures.
const MaxSummarizedRuns = 100

// TaskSummary is a selection of a job's tasks that shows its condition, and does not grow with a backlog of runs.
type TaskSummary struct {
	// Oldest first: all live instances; the oldest 100 live tasks of runs in each condition of `omitted`; and the ended
	// tasks of those of them that have failed before, and of the instances or runs with the newest 100 failures.
	Tasks   []Task       `json:"tasks"`
	Omitted OmittedTasks `json:"omitted"` // live tasks that `tasks` leaves out
	// How many live tasks run in an image, by containerizer, including the omitted ones.
	Containerizers map[Containerizer]int `json:"containerizers,omitempty"`
}

// OmittedTasks counts live tasks of runs by their condition.
type OmittedTasks struct {
	Queued   int `json:"queued"`   // first attempts that wait for an agent
	Retrying int `json:"retrying"` // later attempts that wait for an agent
	Delayed  int `json:"delayed"`  // pending tasks that may not start yet
	Changing int `json:"changing"` // tasks that are starting, being killed or unreachable
	Troubled int `json:"troubled"` // running tasks with a failing check, sidecar or hook
	Running  int `json:"running"`  // other running tasks
}

// Total returns how many tasks are omitted.
func (o OmittedTasks) Total() int {
	return o.Queued + o.Retrying + o.Delayed + o.Changing + o.Troubled + o.Running
}

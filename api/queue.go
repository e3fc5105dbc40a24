package api

// Queue is a summary of the pending tasks, and of how many more machines would help.
type Queue struct {
	Tasks  int      `json:"tasks"`  // how many tasks wait
	Oldest Duration `json:"oldest"` // how long the oldest has waited
	// How many more agents like `machine` would start all pending tasks within `within`, in addition to new ones that
	// arrive at the rate of the last hour.
	Need    int       `json:"need"`
	Helped  int       `json:"helped"`  // how many of the tasks another such agent would help
	Agents  int       `json:"agents"`  // how many agents accept tasks now
	Machine Resources `json:"machine"` // size of the machine in the query
	// host name of the agent whose attributes and roles it has; absent for the newest that is open to all jobs
	Like   string   `json:"like,omitempty"`
	Within Duration `json:"within"` // target time for emptying the queue
	// How many of the tasks are delayed: after a failure, or because many were lost together and are replaced slowly.
	Delayed     int `json:"delayed,omitempty"`
	Unreachable int `json:"unreachable,omitempty"` // how many tasks are on agents that do not respond, and may return
	// Pending tasks by job and resource request, most tasks first; at most 100.
	Waiting []QueuedNeed `json:"waiting"`
	// Pending tasks by run group, such as a build, most tasks first; at most 100.
	Groups []QueuedGroup `json:"groups"`
	More   bool          `json:"more,omitempty"` // true when there are more groups or needs
}

// QueuedNeed is the pending tasks of a job that request the same resources.
type QueuedNeed struct {
	Job    string    `json:"job"`             // name of the job, as team/stage/name
	Tasks  int       `json:"tasks"`           // how many tasks wait
	Oldest Duration  `json:"oldest"`          // how long the oldest has waited
	Needs  Resources `json:"needs"`           // resources of each task, with its executor
	Lasts  Duration  `json:"lasts,omitempty"` // how long runs of the job last on average; absent while not known
	Helped bool      `json:"helped"`          // true when another machine would help
	Why    string    `json:"why,omitempty"`   // why another machine would not help
}

// QueuedGroup is the waiting tasks of a build.
type QueuedGroup struct {
	Job    string   `json:"job"`             // name of the job, as team/stage/name
	Group  string   `json:"group,omitempty"` // group that the runs were started with
	Tasks  int      `json:"tasks"`           // how many tasks wait
	Oldest Duration `json:"oldest"`          // how long the oldest has waited
}

// IdleAgents are the agents that the cluster can spare.
type IdleAgents struct {
	Items []IdleAgent `json:"items"` // in the order in which to remove them
	// Why there are no more, for people; absent when `limit` ended the list.
	Why string `json:"why,omitempty"`
	// Whether `limit` has left out agents that can be spared too.
	More bool `json:"more,omitempty"`
}

// IdleAgent is an agent that the cluster can spare.
type IdleAgent struct {
	ID      string   `json:"id"`             // Mesos's ID of the agent
	Host    string   `json:"host"`           // host name of the agent
	Tasks   int      `json:"tasks"`          // how many of Perigee's tasks run there
	Moves   int      `json:"moves"`          // how many of them are instances of services, which would move
	Ends    Duration `json:"ends,omitempty"` // estimated time until its runs have ended
	Summary string   `json:"summary"`        // effect of removing the agent, for people
}

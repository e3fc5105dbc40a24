package api

// Summary is an overview of the cluster: its machines, and its running and pending tasks. It includes only jobs that
// the caller may see.
type Summary struct {
	Agents    AgentCounts `json:"agents"`    // how many agents there are
	Resources Capacity    `json:"resources"` // resources of all agents
	// Agent attribute by which `places` are grouped.
	By string `json:"by"`
	// Agents by the value of an attribute; absent when no agent has the attribute.
	Places []Place `json:"places,omitempty"`
	Teams  []Team  `json:"teams"` // usage of each team, by name
	// How many jobs there are, by state; a state that no job is in is left out.
	Jobs      map[string]int `json:"jobs"`
	Tasks     Counts         `json:"tasks"`     // how many live tasks there are, by state
	Deploying int            `json:"deploying"` // how many deploys are in progress
	// How many jobs there are, by `status`.
	Statuses map[string]int `json:"statuses,omitempty"`
	// How many jobs there are, by `health`.
	Health map[JobHealth]int `json:"health,omitempty"`
	// How many of the deploys in progress have a `rollout.decision`. Those that a failure has paused are problems
	// instead.
	DeploysWaiting int `json:"deploys_waiting,omitempty"`
	// Deploys in progress without their specs; at most 50. Those that wait for a person come first, then the newest.
	Deploys []Deploy `json:"deploys"`
	// Why tasks are pending, most tasks first; at most 10 reasons.
	Waiting []Waiting `json:"waiting"`
	// Unresolved problems of jobs, repositories and deploy groups; at most 100. Those of runs come last, newest first.
	Attention []Attention `json:"attention,omitempty"`
	// How many more problems there are than `attention` lists.
	AttentionOmitted int `json:"attention_omitted,omitempty"`
	// One entry for each job, repository or deploy group with problems; at most 100. Outages come first, and those in
	// production before the others.
	Impacts []Impact `json:"impacts,omitempty"`
	// How many impacts there are at each level, the most severe first, including those that `impacts` leaves out.
	ImpactCounts []ImpactCount `json:"impact_counts,omitempty"`
	// Work that is held in the whole cluster; absent when there is none.
	Holds []HeldWork `json:"holds,omitempty"`
	// Jobs, deploy groups and repositories that are quarantined; absent when there are none.
	Quarantines []Quarantine `json:"quarantines,omitempty"`
	// Why the resources of agents are not known, while a leader is being replaced.
	Note string `json:"note,omitempty"`
}

// AgentCounts are numbers of agents.
type AgentCounts struct {
	Total    int `json:"total"`    // all agents
	Inactive int `json:"inactive"` // agents that the Mesos master has no contact with
	Barred   int `json:"barred"`   // other agents that get no new tasks: drained, in maintenance, …
}

// Capacity is the total, used and free resources of agents.
type Capacity struct {
	Total Resources `json:"total"` // all resources of the agents
	Used  Resources `json:"used"`  // reserved by Perigee's tasks and their executors
	// Used neither by Perigee nor by other frameworks, on agents that get new tasks. Like `total`, it includes
	// dedicated agents, and the reservations of `mesos.roles`.
	Free Resources `json:"free"`
}

// Place is the agents whose attribute has the same value, such as a rack.
type Place struct {
	Value     string      `json:"value"`     // value of the attribute; empty for agents without it
	Agents    AgentCounts `json:"agents"`    // how many agents are there
	Resources Capacity    `json:"resources"` // resources of these agents
	// Hold of all agents there, such as the drain of a rack; absent when there is none.
	Hold *AgentHold `json:"hold,omitempty"`
}

// Team is the resource usage of a team's jobs.
type Team struct {
	Team string    `json:"team"` // name of the team
	Jobs int       `json:"jobs"` // how many jobs the team has
	Used Resources `json:"used"` // reserved by the team's tasks on agents, and their executors
	// How many live tasks the team has, by state.
	Tasks Counts `json:"tasks"`
}

// Waiting is a reason why tasks wait, and how many do.
type Waiting struct {
	Summary string `json:"summary"` // the reason in one line, for people
	Tasks   int    `json:"tasks"`   // how many tasks wait for this reason
	Jobs    int    `json:"jobs"`    // how many jobs these tasks belong to
	Job     string `json:"job"`     // one of the jobs, as team/stage/name
}

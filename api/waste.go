package api

// WasteReport lists the jobs that request much more than they use.
type WasteReport struct {
	Items []Waste `json:"items"`          // jobs, ordered by the share of the cluster that they waste, largest first
	More  bool    `json:"more,omitempty"` // true when more match than `limit`
	// How many matching jobs have run, but are left out because there are too few measurements of them.
	Unmeasured int `json:"unmeasured,omitempty"`
}

// Waste is the resources that a job requests and does not use.
type Waste struct {
	Job  string `json:"job"`  // name of the job, as team/stage/name
	Kind Kind   `json:"kind"` // a service is judged by the last 7 days, other jobs by the last 30
	// How many tasks were measured: successful runs, or the average number of a service's instances.
	Tasks int `json:"tasks"`
	// Resources that one task requests.
	Asked Resources `json:"asked"`
	// Peak usage of one task. For runs, the CPUs are the average over each run.
	Used Used `json:"used"`
	// Resources that `write` would free: now for a service, on average for runs.
	Wasted Resources `json:"wasted"`
	// Recommended CPUs and memory for the job file: a quarter more than was used. If the peak is unknown, the
	// memory is unchanged, and `note` says why.
	Write Resources `json:"write"`
	// The `resources` line for the job file: `write`, and the job's other resources unchanged.
	Line     string   `json:"line,omitempty"`
	Measured Duration `json:"measured,omitempty"` // time during which the job's tasks were measured
	// True when the advice rests on little data; `note` says why.
	Provisional bool   `json:"provisional,omitempty"`
	Note        string `json:"note,omitempty"` // what to know before following the advice
}

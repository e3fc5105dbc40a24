package api

import "time"

// UsageReport is the resource usage of tasks, as their agents measure it.
type UsageReport struct {
	Items []Usage `json:"items"`          // usage of each task or job, highest first
	More  bool    `json:"more,omitempty"` // true when more match than `limit`
	Total Usage   `json:"total"`          // sum of all matches
	// How many matching tasks are running, but are left out because they have not been measured yet.
	Unmeasured int `json:"unmeasured,omitempty"`
	// How many of the `unmeasured` tasks are on agents that respond, but report no usage for their containers.
	Unreported int `json:"unreported,omitempty"`
}

// Usage is the resource usage of a task, or of all tasks of a job. The executor that runs each task is included.
type Usage struct {
	Job      string `json:"job,omitempty"`      // name of the job, as team/stage/name
	Task     string `json:"task,omitempty"`     // ID of the task; absent for a job
	Instance *int   `json:"instance,omitempty"` // number of the service's instance that the task is
	Run      string `json:"run,omitempty"`      // ID of the run that the task executes
	Host     string `json:"host,omitempty"`     // host name of the task's agent
	Tasks    int    `json:"tasks"`              // how many measured tasks are added up
	// resources that the spec requests, plus the executor's: a task that uses more memory is killed
	Asked Resources `json:"asked"`
	Now   Used      `json:"now"`  // the latest measurement
	Peak  Used      `json:"peak"` // maximum of each resource in the last hour
	// Time of the latest measurement; of the oldest, where several tasks are added up.
	At *time.Time `json:"at,omitempty"`
	// Usage of each process of the task; only with `task`, for a running task with sidecars.
	Processes []ProcessUsage `json:"processes,omitempty"`
	// The last hour, oldest first; only with `points`. Times without measurement are left out.
	Points []UsagePoint `json:"points,omitempty"`
}

// Used is an amount of resources that tasks use.
type Used struct {
	CPUs   float64 `json:"cpus"`           // CPU cores
	Memory Bytes   `json:"memory"`         // resident memory
	Disk   *Bytes  `json:"disk,omitempty"` // disk space of the sandbox; absent where agents do not measure it
}

// ProcessUsage is the resource usage of a task's process, including its descendants.
type ProcessUsage struct {
	Name string    `json:"name"` // name of the sidecar, or main
	At   time.Time `json:"at"`   // when it was measured: at first often, later every 5 minutes
	Used
}

// UsageFile is the name of the file in the sandbox to which perigee-executor writes a list of ProcessUsage, as JSON.
const UsageFile = ".perigee-usage"

// UsagePoint is the peak usage in one interval of the last hour.
type UsagePoint struct {
	At time.Time `json:"at"` // beginning of the two minutes that the point covers
	Used
}

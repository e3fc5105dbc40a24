package api

import "time"

// UsagePeriod is the time that a report of past usage covers.
type UsagePeriod struct {
	// Start of the period, rounded down to the resolution at which that time is stored.
	From time.Time `json:"from"`
	To   time.Time `json:"to"` // end of the period, rounded in the same way
	// First time in the period for which usage is recorded; absent when there is none.
	Since *time.Time `json:"since,omitempty"`
	// Time between `since` and `to` for which nothing is recorded, and which the report therefore leaves out.
	Missing Duration `json:"missing"`
}

// UsageHistory is the requested and used resources of a job over time.
type UsageHistory struct {
	Job    string      `json:"job"`    // name of the job, as team/stage/name
	Period UsagePeriod `json:"period"` // time that the points cover
	Step   Duration    `json:"step"`   // time that each point covers
	// Averages over each step, oldest first. Steps for which nothing is recorded are left out.
	Points      []UsageAverage `json:"points"`
	Deploys     []DeployMark   `json:"deploys"`                // deploys that began in the period, oldest first
	MoreDeploys bool           `json:"more_deploys,omitempty"` // true when older deploys of the period are left out
}

// UsageAverage is the average usage of all tasks of a job together, over one step.
type UsageAverage struct {
	At        time.Time     `json:"at"`        // beginning of the step
	Tasks     float64       `json:"tasks"`     // tasks on agents: instances or runs
	Requested CPUsAndMemory `json:"requested"` // resources that they requested, without their executors
	// Resources that they used; absent when `measured` is below 0.5. Unmeasured tasks count like the measured ones.
	Used     *CPUsAndMemory `json:"used,omitempty"`
	Measured float64        `json:"measured"` // share of the tasks' time that has measurements, from 0 to 1
	// Instances of a service; absent if it wanted none, or they were not recorded.
	Instances *InstanceAverage `json:"instances,omitempty"`
}

// InstanceAverage is the average number of a service's instances, over the time in which it wanted any.
type InstanceAverage struct {
	Ready  float64 `json:"ready"`  // instances that served
	Wanted float64 `json:"wanted"` // instances that should have served
}

// CPUsAndMemory is an amount of the resources whose usage is recorded.
type CPUsAndMemory struct {
	CPUs   float64 `json:"cpus"`   // CPU cores
	Memory Bytes   `json:"memory"` // memory
}

// DeployMark is a deploy in a chart.
type DeployMark struct {
	Number uint32    `json:"number"` // number of the deploy within its job
	At     time.Time `json:"at"`     // when it began
}

// UsageTotals is the resources that jobs requested and used in a period, including jobs that have been removed.
type UsageTotals struct {
	Period UsagePeriod  `json:"period"` // time that the totals cover
	Items  []UsageTotal `json:"items"`  // each job or team, by requested CPU-hours, highest first
	Total  UsageTotal   `json:"total"`  // sum of all items
}

// UsageTotal is the resources that a job or a team requested and used in a period.
type UsageTotal struct {
	Team      string        `json:"team,omitempty"`    // name of the team; absent in the sum of all items
	Job       string        `json:"job,omitempty"`     // name of the job, as team/stage/name; absent for a team
	Removed   bool          `json:"removed,omitempty"` // true when the job no longer exists
	TaskHours float64       `json:"task_hours"`        // time that tasks spent on agents, from launch to end
	Requested ResourceHours `json:"requested"`         // resources that they requested, without their executors
	// Resources that they used while they were measured; absent when they never were.
	Used     *ResourceHours `json:"used,omitempty"`
	Measured float64        `json:"measured"` // share of `task_hours` that has measurements, from 0 to 1
}

// ResourceHours is an amount of resources multiplied by time.
type ResourceHours struct {
	CPUHours float64 `json:"cpu_hours"` // CPU cores times hours
	GiBHours float64 `json:"gib_hours"` // GiB of memory times hours
}

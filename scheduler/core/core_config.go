package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// DefaultProduction lists the stages that are production unless the configuration says otherwise.
var DefaultProduction = api.DefaultProductionStages()

// Config has the settings of core.
type Config struct {
	// Overhead is the resources that an executor needs in addition to its task.
	Overhead placement.Amounts
	// Policy restricts job specs.
	admit.Policy
	// ReplaceAfter is how long a task may be unreachable, in ms, unless its job overrides it; 5 minutes if 0.
	ReplaceAfter int64
	// FinishedKeep limits the finished tasks in the journal, and also the finished runs;
	// 50,000 if 0.
	FinishedKeep int
	// History means that finished records stay until all histories have them; see Histories. They are
	// then deleted FinishedFor ms after their end, or only when there are too many if that is 0.
	History     bool
	FinishedFor int64
	// MaxPending limits the pending tasks and waiting runs, of which each team has a share; 100,000 if 0.
	MaxPending int
	// Production lists the stages whose jobs are production; DefaultProduction if nil.
	Production []string
	// Priorities are added to those of jobs, by stage.
	Priorities map[string]int32
	// PreemptAfter is how long a production task waits, in ms, until it preempts others; never if 0.
	PreemptAfter int64
	// Upload is the upload configuration for executors, without its key; nil if no output store is configured.
	Upload *api.Upload
	// AnnouncesAll means that services have a ServerSet even if they name none.
	AnnouncesAll bool
	// Preflights means that the caller responds to Ready.Preflights.
	Preflights bool
	// WebhooksPerTeam and MaxWebhooks limit the webhooks of a team, and of all; 100 and
	// 1,000 if 0.
	WebhooksPerTeam, MaxWebhooks int
}

package admit

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Cluster is the state that rules read.
type Cluster interface {
	Policy() *Policy
	// LacksContainerizer reports whether it is certain that no agent runs images with a containerizer.
	LacksContainerizer(c api.Containerizer) bool
	// MatchingAgents returns how many agents would get an instance of a per-agent service.
	MatchingAgents(u *Unit) int
	// DeployHold returns why deploys are held in the whole cluster, or "".
	DeployHold() string
	// Job returns a job's state, and false if there is no such job.
	Job(key string) (JobState, bool)
	// Progress describes the deploy in progress of a job that has one.
	Progress(job string) string
	// Differs reports whether an existing job's spec differs from the unit's, apart from its instances.
	Differs(u *Unit) bool
	// IsMixed reports whether some instances of an existing job run an earlier spec, with no deploy in progress.
	IsMixed(job string) bool
	// MissingSecrets returns the stored secrets that a spec uses and that do not exist.
	MissingSecrets(spec *api.Spec) []api.ProblemField
	// Pool returns the pool named team/name, or nil.
	Pool(name string) *record.Pool
	// Budget returns the budget that a job counts against, whether the job exists or not. nil is unlimited.
	Budget(job string) *placement.Budget
	// Reservations returns each service's reservation in a budget.
	Reservations(b *placement.Budget) map[string]placement.Charge
	// Unplaced returns the number of service instances without an agent in the job's team, in or outside production
	// like the job, and the limit on that number. It may return 0 if adding more is certain to stay far below the
	// limit.
	Unplaced(job string, adding int) (unplaced, limit int)
	// Volumes returns the persistent volumes of a job's instances, whether the job exists or not.
	Volumes(job string) []VolumeState
	// LargestVolume returns the size of the largest disk of a type, if that is known.
	LargestVolume(disk api.DiskType) (size int64, known bool)
	// VolumeGrowth returns how much more disk space a job's volumes take once some instances have those of a spec.
	VolumeGrowth(spec *api.Spec, instances int) int64
	// StageUser returns the own user of a team/stage, or nil.
	StageUser(stage string) *record.StageUser
	// NextUserID returns the ID for the next stage's user, or false if none is left.
	NextUserID() (uint32, bool)
	// HasJobs reports whether a team or a team/stage has jobs, or for "" the cluster.
	HasJobs(scope string) bool
	// HasRunAs reports whether a job's volume, or a stored deploy in its stage, has a user outside an image.
	HasRunAs(job, user string) bool
	// BalancerUsers returns the jobs that use a service of the load balancer, sorted.
	BalancerUsers(service string) []string
}

// JobState is the state of an existing job.
type JobState struct {
	Requirements *placement.Requirements // of Spec
	Spec         *api.Spec               // of its current deploy, with defaults
	Signatures   []byte                  // of that deploy
	Instances    int                     // that it has, or returns to after a temporary scale-down
	Reserved     placement.Charge        // against its team's quota
	Workflow     string                  // that the job belongs to, or ""
	Removing     bool
	Paused       bool
	Record       *record.Job // for its temporary scale
	Rollout
	// Registered is the service of the load balancer that has instances of the job, or "".
	Registered string
}

// Rollout is the part of a JobState that says whether a new deploy may begin.
type Rollout struct {
	// Deploying is the number of the deploy that is moving instances, or 0.
	Deploying uint32
	// AwaitsServerSet means that the deploy is being undone, and that the ServerSet still lists its tasks.
	AwaitsServerSet bool
}

package migrate

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// snapshot is a state under migration. Its records are never modified: a migration replaces one by a changed copy,
// which the later migrations see.
type snapshot struct {
	now     int64 // Unix ms
	cluster *record.Cluster
	leader  *record.Leader // nil after a restore
	suspect *record.Quarantine

	jobs         map[string]*job // also the keys that only other records name
	agents       []*record.Agent
	dedications  map[string]bool // by selector
	groups       []*record.Group
	repositories []*record.Repository
	replies      map[string]*record.IdempotentReply // with their chunks, by journal key
	children     map[string][]*record.Run           // by the key of their workflow's run
	parameters   map[string]*record.SharedParameters
	ofRunGroups  map[string]bool // keys of the records of run groups and their unrepaired runs
	holds        oldHolds

	changes []Change
}

// job is a job with the records that belong to it.
type job struct {
	rec       *record.Job // nil if it does not exist
	deploys   []*deploy   // by number
	rollout   *record.Rollout
	tasks     []*record.Task
	runs      []*record.Run
	accepted  []*record.AcceptedRuns
	volumes   []*record.Volume
	instances []*record.Instance
}

// deploy is a deploy with its spec.
type deploy struct {
	rec   *record.Deploy
	spec  *api.Spec   // with its defaults; nil if it cannot be parsed
	graph *flow.Graph // of a workflow, once it was needed
}

func newSnapshot(cluster *record.Cluster, records iter.Seq2[string, record.Message], now int64) *snapshot {
	s := &snapshot{now: now, cluster: cluster, jobs: map[string]*job{}, replies: map[string]*record.IdempotentReply{},
		children: map[string][]*record.Run{}, parameters: map[string]*record.SharedParameters{},
		ofRunGroups: map[string]bool{}, holds: newOldHolds(), dedications: map[string]bool{}}
	for key, m := range records {
		s.add(key, m)
	}
	for _, j := range s.jobs {
		slices.SortFunc(j.deploys, func(a, b *deploy) int { return cmp.Compare(a.rec.Number, b.rec.Number) })
	}
	slices.SortFunc(s.groups, func(a, b *record.Group) int { return strings.Compare(a.Id, b.Id) })
	return s
}

func (s *snapshot) add(key string, m record.Message) {
	var j *job
	if owned, ok := m.(interface{ GetJob() string }); ok {
		j = s.job(owned.GetJob())
	}
	s.holds.add(key, m)
	switch m := m.(type) {
	case *record.Leader:
		s.leader = m
	case *record.Quarantine:
		if key == record.KeySuspect {
			s.suspect = m
		}
	case *record.Agent:
		s.agents = append(s.agents, m)
	case *record.Dedication:
		s.dedications[m.Selector] = true
	case *record.Group:
		s.groups = append(s.groups, m)
	case *record.Repository:
		s.repositories = append(s.repositories, m)
	case *record.IdempotentReply:
		s.replies[key] = m
	case *record.SharedParameters:
		s.parameters[key] = m
	case *record.Job:
		s.job(m.Key).rec = m
	case *record.Deploy:
		j.deploys = append(j.deploys, &deploy{rec: m, spec: specOf(m)})
	case *record.Rollout:
		j.rollout = m
	case *record.Task:
		j.tasks = append(j.tasks, m)
	case *record.Run:
		j.runs = append(j.runs, m)
		if p := m.Parent; p != nil {
			parent := record.RunKey(p.Job, p.Run)
			s.children[parent] = append(s.children[parent], m)
		}
	case *record.RunGroup, *record.UnrepairedRun:
		s.ofRunGroups[key] = true
	case *record.AcceptedRuns:
		j.accepted = append(j.accepted, m)
	case *record.Volume:
		j.volumes = append(j.volumes, m)
	case *record.Instance:
		j.instances = append(j.instances, m)
	}
}

// specOf returns the spec of a deploy with its defaults, or nil if it cannot be parsed.
func specOf(d *record.Deploy) *api.Spec {
	spec, err := api.ParseSpec(d.Spec)
	if err != nil {
		return nil
	}
	return new(spec.WithDefaultsOf(d.Edition()))
}

// job returns the records of a job, which need not exist.
func (s *snapshot) job(key string) *job {
	if s.jobs[key] == nil {
		s.jobs[key] = new(job)
	}
	return s.jobs[key]
}

// store adds a change, unless it is empty.
func (s *snapshot) store(writes ...Write) {
	if len(writes) > 0 {
		s.changes = append(s.changes, writes)
	}
}

// deploy returns a deploy, or nil if it is no longer kept or its spec cannot be parsed.
func (j *job) deploy(number uint32) *deploy {
	i, ok := slices.BinarySearchFunc(j.deploys, number, func(d *deploy, n uint32) int {
		return cmp.Compare(d.rec.Number, n)
	})
	if !ok || j.deploys[i].spec == nil {
		return nil
	}
	return j.deploys[i]
}

// target returns the deploy whose spec the job should run, or nil.
func (j *job) target() *deploy { return j.deploy(j.rec.GetDeploy()) }

// stable returns the last successful deploy, or nil.
func (j *job) stable() *deploy { return j.deploy(j.rec.Stable) }

// version returns the version of a deploy's tasks. d may be nil.
func (d *deploy) version() reconcile.Version {
	if d == nil {
		return reconcile.None
	}
	return reconcile.Version(d.rec.TaskGeneration())
}

func (d *deploy) isUndone() bool {
	return d.rec.State == record.DeployState_DEPLOY_STATE_ROLLED_BACK ||
		d.rec.State == record.DeployState_DEPLOY_STATE_CANCELLED
}

func (d *deploy) hasSucceeded() bool { return d.rec.State == record.DeployState_DEPLOY_STATE_SUCCEEDED }

func (d *deploy) hasFailed() bool { return d.rec.State == record.DeployState_DEPLOY_STATE_FAILED }

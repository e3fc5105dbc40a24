package engine

import (
	"fmt"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/tidwall/btree"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// View is the durable state at one journal index, together with the latest observations of the cluster.
// It never changes, and readers must not modify its records.
type View struct {
	// Index of the last journal entry in the view.
	Index uint64
	// Epoch of the leadership that wrote that entry, or of one that has begun since.
	Epoch uint64
	// Loaded reports whether the journal was read. Until then, the view is empty.
	Loaded bool
	// Leads reports whether this scheduler leads.
	Leads bool
	// reloads counts how often this scheduler replaced its core without a new leadership.
	reloads uint64

	records *btree.Map[string, record.Message] // by key, without tasks
	tasks   *btree.Map[string, taskItem]       // by id
	byJob   *btree.BTreeG[taskItem]            // by job and id
	byAgent *btree.BTreeG[agentTask]           // by agent and id
	memos   *btree.Map[string, *atomic.Value]  // by job
	absent  service.AbsentAgents               // as in the cluster's record

	// Consecutive writes are mostly of neighboring tasks.
	jobHint     btree.PathHint // of byJob
	invalidated string         // a job whose memo is new since the last clone

	// Observed holds the leader's observations of the cluster: agents, offers and pending reasons. Never nil.
	Observed *core.Observed
}

// taskItem hides a task's methods from the trees. They would use its Copy method, and so copy every task
// of a node that they copy.
type taskItem struct{ task *record.Task }

// agentTask records which agent has a task. It does not point to the task, so it stays the same while the
// task changes.
type agentTask struct{ agent, task string }

// scatteredDegree is for trees whose changes are scattered: each one copies a few nodes, so these should be small.
const scatteredDegree = 12

func newView() *View {
	return &View{
		records: new(btree.Map[string, record.Message]),
		tasks:   btree.NewMap[string, taskItem](scatteredDegree),
		// Changed only before it is published.
		byJob:    btree.NewBTreeGOptions(lessByJob, btree.Options{NoLocks: true, Degree: scatteredDegree}),
		byAgent:  btree.NewBTreeGOptions(lessByAgent, btree.Options{NoLocks: true, Degree: scatteredDegree}),
		memos:    btree.NewMap[string, *atomic.Value](scatteredDegree),
		Observed: new(core.Observed),
	}
}

func lessByJob(a, b taskItem) bool {
	if a.task.Job != b.task.Job {
		return a.task.Job < b.task.Job
	}
	return a.task.Id < b.task.Id
}

func lessByAgent(a, b agentTask) bool {
	if a.agent != b.agent {
		return a.agent < b.agent
	}
	return a.task < b.task
}

// put stores a record, or deletes it when m is nil, in place.
func (v *View) put(key string, m record.Message) {
	id, isTask := strings.CutPrefix(key, record.PrefixTask)
	switch {
	case !isTask && m == nil:
		v.records.Delete(key)
	case !isTask:
		v.records.Set(key, m)
	case m == nil:
		if old, ok := v.tasks.Delete(id); ok {
			v.byJob.Delete(old)
			v.reindexAgent(id, old.task.Agent, "")
			v.invalidateMemo(old.task.Job)
		}
	default:
		t := taskItem{m.(*record.Task)}
		old, _ := v.tasks.Set(t.task.Id, t) // use the record's string, so that the key's can be freed
		v.byJob.SetHint(t, &v.jobHint)
		v.reindexAgent(t.task.Id, old.task.GetAgent(), t.task.Agent)
		v.invalidateMemo(t.task.Job)
	}
	if job, ok := strings.CutPrefix(key, record.PrefixJob); ok && m == nil {
		v.memos.Delete(job)
	} else if ok {
		v.memos.Set(m.(*record.Job).Key, new(atomic.Value))
	} else if rest, ok := strings.CutPrefix(key, record.PrefixDeploy); ok {
		v.invalidateMemo(rest[:max(strings.LastIndexByte(rest, '/'), 0)])
	} else if r, ok := m.(*record.Run); ok && r.Task == "" {
		v.invalidateMemo(r.Job)
	} else if job, ok := strings.CutPrefix(key, jobQuarantinePrefix); ok {
		v.invalidateMemo(job)
	} else if cluster, ok := m.(*record.Cluster); ok {
		v.setAbsentAgents(service.AbsentAgentsOf(cluster))
	}
}

// reindexAgent moves a task from one agent to another; "" means no agent.
func (v *View) reindexAgent(task, before, agent string) {
	if before == agent {
		return
	}
	if before != "" {
		v.byAgent.Delete(agentTask{before, task})
	}
	if agent != "" {
		v.byAgent.Set(agentTask{agent, task})
	}
}

// invalidateMemo replaces the memo of a job that has changed. Readers of earlier views may still fill the old
// memo, even if it is empty now.
func (v *View) invalidateMemo(job string) {
	if job == v.invalidated {
		return
	}
	v.invalidated = job
	if _, ok := v.memos.Get(job); ok {
		v.memos.Set(job, new(atomic.Value))
	}
}

// Memo caches a value that a reader has derived from a job, its deploys, its tasks, the absence of their agents, its
// quarantine and its runs without a task, such as workflow runs, until one of them changes. It is nil if there is no
// such job.
func (v *View) Memo(job string) *atomic.Value {
	memo, _ := v.memos.Get(job)
	return memo
}

// clone returns a copy that can be changed without affecting v.
func (v *View) clone() *View {
	c := *v
	c.invalidated = ""
	c.records, c.tasks, c.memos = v.records.IsoCopy(), v.tasks.IsoCopy(), v.memos.IsoCopy()
	c.byJob, c.byAgent = v.byJob.IsoCopy(), v.byAgent.IsoCopy()
	return &c
}

// Cluster returns the record of the whole cluster, or nil before the first election.
func (v *View) Cluster() *record.Cluster {
	m, _ := v.records.Get(record.KeyCluster)
	c, _ := m.(*record.Cluster)
	return c
}

// Leader returns the most recent leader, or nil before the first election.
func (v *View) Leader() *record.Leader {
	m, _ := v.records.Get(record.KeyLeader)
	l, _ := m.(*record.Leader)
	return l
}

// Job returns a job, or nil if there is none with that key.
func (v *View) Job(key string) *record.Job {
	m, _ := v.records.Get(record.JobKey(key))
	j, _ := m.(*record.Job)
	return j
}

// Deploy returns a deploy of a job, or nil if it is unknown or no longer kept.
func (v *View) Deploy(job string, number uint32) *record.Deploy {
	m, _ := v.records.Get(record.DeployKey(job, number))
	d, _ := m.(*record.Deploy)
	return d
}

// Rollout returns the progress of a job's current deploy, or nil if there is none.
func (v *View) Rollout(job string) *record.Rollout {
	m, _ := v.records.Get(record.RolloutKey(job))
	r, _ := m.(*record.Rollout)
	return r
}

// Upstreams returns the instances registered with the load balancer of a job, or nil if there are none.
func (v *View) Upstreams(job string) *record.Upstreams {
	m, _ := v.records.Get(record.UpstreamsKey(job))
	u, _ := m.(*record.Upstreams)
	return u
}

// Rollouts yields the progress of all current deploys, by job.
func (v *View) Rollouts(yield func(*record.Rollout) bool) {
	ascendKind(v.records, record.PrefixRollout, yield)
}

// StoredReply returns the reply to the request with a (scoped) idempotency key, or nil if there was no such
// request or its reply is no longer kept.
func (v *View) StoredReply(key string) *record.IdempotentReply {
	m, _ := v.records.Get(record.IdempotencyKey(key))
	r, _ := m.(*record.IdempotentReply)
	return r
}

// Token returns a token, or nil if there is none.
func (v *View) Token(id string) *record.Token {
	m, _ := v.records.Get(record.TokenKey(id))
	t, _ := m.(*record.Token)
	return t
}

// Tokens yields the tokens with ids from the given one on, by id.
func (v *View) Tokens(from string, yield func(*record.Token) bool) {
	ascendKind(v.records, record.TokenKey(from), yield)
}

// Group returns a deploy group, or nil if it is unknown or no longer kept.
func (v *View) Group(id string) *record.Group {
	m, _ := v.records.Get(record.GroupKey(id))
	g, _ := m.(*record.Group)
	return g
}

// Groups yields the deploy groups that are kept, by id, which means by age.
func (v *View) Groups(yield func(*record.Group) bool) {
	ascendKind(v.records, record.PrefixGroup, yield)
}

// Agent returns an agent that has joined, or nil if it is unknown or lost.
func (v *View) Agent(id string) *record.Agent {
	m, _ := v.records.Get(record.AgentKey(id))
	a, _ := m.(*record.Agent)
	return a
}

// Hold returns the hold that keeps new tasks off a machine, or nil if there is none.
func (v *View) Hold(host string) *record.Hold {
	m, _ := v.records.Get(record.HoldKey(host))
	h, _ := m.(*record.Hold)
	return h
}

// Holds yields the holds that keep new tasks off machines, by host name.
func (v *View) Holds(yield func(*record.Hold) bool) {
	ascendKind(v.records, record.PrefixHold, yield)
}

// AreaHold returns the hold of an area, given as attribute=value, or nil if there is none.
func (v *View) AreaHold(area string) *record.AreaHold {
	m, _ := v.records.Get(record.AreaHoldKey(area))
	h, _ := m.(*record.AreaHold)
	return h
}

// Stops yields the operations that are suspended in the whole cluster, by name.
func (v *View) Stops(yield func(*record.Stop) bool) { ascendKind(v.records, record.PrefixStop, yield) }

// Quotas yields the quotas of teams, by name.
func (v *View) Quotas(yield func(*record.Quota) bool) {
	ascendKind(v.records, record.PrefixQuota, yield)
}

// Coverage returns which intervals of a job are complete, nil if nothing is known.
func (v *View) Coverage(job string) *record.Coverage {
	m, _ := v.records.Get(record.CoverageKey(job))
	c, _ := m.(*record.Coverage)
	return c
}

// Pools yields the pools by name.
func (v *View) Pools(yield func(*record.Pool) bool) { ascendKind(v.records, record.PrefixPool, yield) }

// Secret returns a stored secret without its values, given as team/name or team/stage/name, or nil if there is none.
func (v *View) Secret(name string) *record.Secret {
	m, _ := v.records.Get(record.SecretKey(name))
	s, _ := m.(*record.Secret)
	return s
}

// Secrets yields the stored secrets, by name.
func (v *View) Secrets(yield func(*record.Secret) bool) {
	ascendKind(v.records, record.PrefixSecret, yield)
}

// Sealed returns the encrypted value with a key in the journal, or nil if there is none.
func (v *View) Sealed(key string) *record.Sealed {
	m, _ := v.records.Get(key)
	s, _ := m.(*record.Sealed)
	return s
}

// AllSealed yields all encrypted values, with their keys in the journal.
func (v *View) AllSealed(yield func(string, *record.Sealed) bool) {
	v.records.Ascend(record.PrefixSealed, func(key string, m record.Message) bool {
		s, ok := m.(*record.Sealed)
		return ok && yield(key, s)
	})
}

// Pool returns the pool named team/name, or nil.
func (v *View) Pool(name string) *record.Pool {
	m, _ := v.records.Get(record.PoolKey(name))
	p, _ := m.(*record.Pool)
	return p
}

// Repository returns how far a Git repository is deployed, or nil if it never was.
func (v *View) Repository(name string) *record.Repository {
	m, _ := v.records.Get(record.RepositoryKey(name))
	r, _ := m.(*record.Repository)
	return r
}

// Agents yields the agents that have joined and are not lost, by id.
func (v *View) Agents(yield func(*record.Agent) bool) {
	ascendKind(v.records, record.PrefixAgent, yield)
}

// Run returns a run, or nil if it is unknown or no longer kept.
func (v *View) Run(job, id string) *record.Run {
	m, _ := v.records.Get(record.RunKey(job, id))
	r, _ := m.(*record.Run)
	return v.Resolve(r)
}

// Task returns a task, or nil if it is unknown or no longer kept.
func (v *View) Task(id string) *record.Task {
	t, _ := v.tasks.Get(id)
	return t.task
}

// NumTasks returns the number of tasks: live ones, and ended ones that are still kept.
func (v *View) NumTasks() int { return v.tasks.Len() }

// Jobs yields the jobs with keys from the given one on, in order.
func (v *View) Jobs(from string, yield func(*record.Job) bool) {
	ascendKind(v.records, record.JobKey(from), yield)
}

// Deploys yields the deploys of a job, oldest first.
func (v *View) Deploys(job string, yield func(*record.Deploy) bool) {
	prefix := record.PrefixDeploy + job + "/"
	ascend(v.records, prefix, prefix, yield)
}

// Estimates yields the resource usage of a job's earlier runs.
func (v *View) Estimates(job string, yield func(*record.Estimate) bool) {
	prefix := record.PrefixEstimate + job + "/"
	ascend(v.records, prefix, prefix, yield)
}

// RunsDescending yields a job's runs in descending order of id, starting at from, or at the greatest id
// if from is "".
func (v *View) RunsDescending(job, from string, yield func(*record.Run) bool) {
	prefix := record.PrefixRun + job + "/"
	pivot := prefix + from
	if from == "" {
		pivot = prefix + "\xff"
	}
	v.records.Descend(pivot, func(key string, m record.Message) bool {
		return strings.HasPrefix(key, prefix) && yield(m.(*record.Run))
	})
}

// AllRuns yields the runs of all jobs, grouped by job, newest first.
func (v *View) AllRuns(yield func(*record.Run) bool) {
	v.records.Descend(record.PrefixRun+"\xff", func(_ string, m record.Message) bool {
		r, ok := m.(*record.Run)
		return ok && yield(r)
	})
}

// Tasks yields the tasks of all jobs with ids from the given one on, by id.
func (v *View) Tasks(from string, yield func(*record.Task) bool) {
	v.tasks.Ascend(from, func(_ string, t taskItem) bool { return yield(t.task) })
}

// JobTasks yields a job's tasks with ids from the given one on, by id: live ones, and ended ones that are
// still kept.
func (v *View) JobTasks(job, from string, yield func(*record.Task) bool) {
	first := taskItem{&record.Task{Job: job, Id: from}}
	v.byJob.Ascend(first, func(t taskItem) bool { return t.task.Job == job && yield(t.task) })
}

// AgentTasks yields the tasks on an agent with ids from the given one on, by id: live ones, and ended
// ones that are still kept.
func (v *View) AgentTasks(agent, from string, yield func(*record.Task) bool) {
	v.byAgent.Ascend(agentTask{agent, from}, func(p agentTask) bool {
		return p.agent == agent && yield(v.Task(p.task))
	})
}

// afterTasks is the first key that sorts after all tasks.
const afterTasks = "task0"

// scan yields the records with keys from the given one on, in key order.
func (v *View) scan(from string) iter.Seq2[string, record.Message] {
	return func(yield func(string, record.Message) bool) {
		more := true
		others := func(first, end string) {
			v.records.Ascend(max(first, from), func(key string, m record.Message) bool {
				if key >= end {
					return false
				}
				more = yield(key, m)
				return more
			})
		}
		others("", record.PrefixTask)
		if more && from < afterTasks {
			v.tasks.Ascend(strings.TrimPrefix(max(from, record.PrefixTask), record.PrefixTask),
				func(id string, t taskItem) bool {
					more = yield(record.TaskKey(id), t.task)
					return more
				})
		}
		if more {
			others(afterTasks, "\xff")
		}
	}
}

// Keys yields the keys of all records, in order.
func (v *View) Keys() iter.Seq[string] {
	return func(yield func(string) bool) {
		for key := range v.scan("") {
			if !yield(key) {
				return
			}
		}
	}
}

// Records yields the encoded records with keys from the given one on, in key order, including records of
// types that this version does not know. A value is valid only until the next iteration.
func (v *View) Records(from string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		var buf []byte
		for key, m := range v.scan(from) {
			if u, ok := m.(unknownRecord); ok {
				buf = append(buf[:0], u.value...)
			} else {
				var err error
				if buf, err = (proto.MarshalOptions{}).MarshalAppend(buf[:0], m); err != nil {
					panic(fmt.Sprintf("engine: encode record %q: %v", key, err)) // it was encoded before
				}
			}
			if !yield(key, buf) {
				return
			}
		}
	}
}

func ascend[T record.Message](tree *btree.Map[string, record.Message], prefix, pivot string, yield func(T) bool) {
	tree.Ascend(pivot, func(key string, m record.Message) bool {
		return strings.HasPrefix(key, prefix) && yield(m.(T))
	})
}

// ascendKind yields all records of one type, from a key on. It stops at the first record of another type,
// because comparing each key would take longer than everything else.
func ascendKind[T record.Message](tree *btree.Map[string, record.Message], from string, yield func(T) bool) {
	tree.Ascend(from, func(_ string, m record.Message) bool {
		r, ok := m.(T)
		return ok && yield(r)
	})
}

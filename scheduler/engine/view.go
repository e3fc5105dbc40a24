package engine

import (
	"fmt"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/tidwall/btree/v2"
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
	tasks   *btree.Map[string, *record.Task]   // by id
	byJob   *btree.Table[*record.Task]         // by job and id
	byAgent *btree.Table[agentTask]            // by agent and id
	memos   *btree.Map[string, *atomic.Value]  // by job
	absent  service.AbsentAgents               // as in the cluster's record

	invalidated string // a job whose memo is new since the last clone

	// Observed holds the leader's observations of the cluster: agents, offers and pending reasons. Never nil.
	Observed *core.Observed
}

// agentTask records which agent has a task. It does not point to the task, so it stays the same while the
// task changes.
type agentTask struct{ agent, task string }

func newView() *View {
	return &View{
		records:  btree.NewMap[string, record.Message](),
		tasks:    btree.NewMap[string, *record.Task](),
		byJob:    btree.NewTableOptions(btree.TableOptions[*record.Task]{Less: lessByJob}),
		byAgent:  btree.NewTableOptions(btree.TableOptions[agentTask]{Less: lessByAgent}),
		memos:    btree.NewMap[string, *atomic.Value](),
		Observed: new(core.Observed),
	}
}

func lessByJob(a, b *record.Task) bool {
	if a.Job != b.Job {
		return a.Job < b.Job
	}
	return a.Id < b.Id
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
			v.reindexAgent(id, old.Agent, "")
			v.invalidateMemo(old.Job)
		}
	default:
		t := m.(*record.Task)
		old, _ := v.tasks.Set(t.Id, t) // use the record's string, so that the key's can be freed
		v.byJob.Set(t)
		v.reindexAgent(t.Id, old.GetAgent(), t.Agent)
		v.invalidateMemo(t.Job)
	}
	if job, ok := strings.CutPrefix(key, record.PrefixJob); ok && m == nil {
		v.memos.Delete(job)
	} else if ok {
		v.memos.Set(m.(*record.Job).Key, new(atomic.Value))
	} else if rest, ok := strings.CutPrefix(key, record.PrefixDeploy); ok {
		v.invalidateMemo(rest[:max(strings.LastIndexByte(rest, '/'), 0)])
	} else if job, ok := strings.CutPrefix(key, record.PrefixRollout); ok {
		v.invalidateMemo(job)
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
	if v.memos.Contains(job) {
		v.memos.Set(job, new(atomic.Value))
	}
}

// Memo caches a value that a reader has derived from a job, its deploys, its tasks, the absence of their agents, its
// quarantine and its runs without a task, such as workflow runs, until one of them changes. It is nil if there is no
// such job.
func (v *View) Memo(job string) *atomic.Value {
	return v.memos.Get(job)
}

// clone returns a copy that can be changed without affecting v.
func (v *View) clone() *View {
	c := *v
	c.invalidated = ""
	c.records, c.tasks, c.memos = v.records.Clone(), v.tasks.Clone(), v.memos.Clone()
	c.byJob, c.byAgent = v.byJob.Clone(), v.byAgent.Clone()
	return &c
}

// Cluster returns the record of the whole cluster, or nil before the first election.
func (v *View) Cluster() *record.Cluster {
	c, _ := v.records.Get(record.KeyCluster).(*record.Cluster)
	return c
}

// Leader returns the most recent leader, or nil before the first election.
func (v *View) Leader() *record.Leader {
	l, _ := v.records.Get(record.KeyLeader).(*record.Leader)
	return l
}

// Job returns a job, or nil if there is none with that key.
func (v *View) Job(key string) *record.Job {
	j, _ := v.records.Get(record.JobKey(key)).(*record.Job)
	return j
}

// Deploy returns a deploy of a job, or nil if it is unknown or no longer kept.
func (v *View) Deploy(job string, number uint32) *record.Deploy {
	d, _ := v.records.Get(record.DeployKey(job, number)).(*record.Deploy)
	return d
}

// Rollout returns the progress of a job's current deploy, or nil if there is none.
func (v *View) Rollout(job string) *record.Rollout {
	r, _ := v.records.Get(record.RolloutKey(job)).(*record.Rollout)
	return r
}

// Upstreams returns the instances registered with the load balancer of a job, or nil if there are none.
func (v *View) Upstreams(job string) *record.Upstreams {
	u, _ := v.records.Get(record.UpstreamsKey(job)).(*record.Upstreams)
	return u
}

// Rollouts yields the progress of all current deploys, by job.
func (v *View) Rollouts(yield func(*record.Rollout) bool) {
	ascendKind(v.records, record.PrefixRollout, yield)
}

// StoredReply returns the reply to the request with a (scoped) idempotency key, or nil if there was no such
// request or its reply is no longer kept.
func (v *View) StoredReply(key string) *record.IdempotentReply {
	r, _ := v.records.Get(record.IdempotencyKey(key)).(*record.IdempotentReply)
	return r
}

// Token returns a token, or nil if there is none.
func (v *View) Token(id string) *record.Token {
	t, _ := v.records.Get(record.TokenKey(id)).(*record.Token)
	return t
}

// Tokens yields the tokens with ids from the given one on, by id.
func (v *View) Tokens(from string, yield func(*record.Token) bool) {
	ascendKind(v.records, record.TokenKey(from), yield)
}

// Group returns a deploy group, or nil if it is unknown or no longer kept.
func (v *View) Group(id string) *record.Group {
	g, _ := v.records.Get(record.GroupKey(id)).(*record.Group)
	return g
}

// Groups yields the deploy groups that are kept, by id, which means by age.
func (v *View) Groups(yield func(*record.Group) bool) {
	ascendKind(v.records, record.PrefixGroup, yield)
}

// Agent returns an agent that has joined, or nil if it is unknown or lost.
func (v *View) Agent(id string) *record.Agent {
	a, _ := v.records.Get(record.AgentKey(id)).(*record.Agent)
	return a
}

// Dedication returns the stored dedication of a host name or of attribute=value, or nil.
func (v *View) Dedication(selector string) *record.Dedication {
	d, _ := v.records.Get(record.DedicationKey(selector)).(*record.Dedication)
	return d
}

// Dedications yields the stored dedications, by selector.
func (v *View) Dedications(yield func(*record.Dedication) bool) {
	ascendKind(v.records, record.PrefixDedication, yield)
}

// Stops yields the operations that are suspended in the whole cluster, by name.
func (v *View) Stops(yield func(*record.Stop) bool) { ascendKind(v.records, record.PrefixStop, yield) }

// Quotas yields the quotas of teams, by name.
func (v *View) Quotas(yield func(*record.Quota) bool) {
	ascendKind(v.records, record.PrefixQuota, yield)
}

// StageUser returns the own Unix user of a team/stage, or nil.
func (v *View) StageUser(stage string) *record.StageUser {
	u, _ := v.records.Get(record.StageUserKey(stage)).(*record.StageUser)
	return u
}

// Coverage returns which intervals of a job are complete, nil if nothing is known.
func (v *View) Coverage(job string) *record.Coverage {
	c, _ := v.records.Get(record.CoverageKey(job)).(*record.Coverage)
	return c
}

// Pools yields the pools by name.
func (v *View) Pools(yield func(*record.Pool) bool) { ascendKind(v.records, record.PrefixPool, yield) }

// Secret returns a stored secret without its values, given as team/name or team/stage/name, or nil if there is none.
func (v *View) Secret(name string) *record.Secret {
	s, _ := v.records.Get(record.SecretKey(name)).(*record.Secret)
	return s
}

// Secrets yields the stored secrets, by name.
func (v *View) Secrets(yield func(*record.Secret) bool) {
	ascendKind(v.records, record.PrefixSecret, yield)
}

// Sealed returns the encrypted value with a key in the journal, or nil if there is none.
func (v *View) Sealed(key string) *record.Sealed {
	s, _ := v.records.Get(key).(*record.Sealed)
	return s
}

// AllSealed yields all encrypted values, with their keys in the journal.
func (v *View) AllSealed(yield func(string, *record.Sealed) bool) {
	v.records.Ascend(record.PrefixSealed)(func(key string, m record.Message) bool {
		s, ok := m.(*record.Sealed)
		return ok && yield(key, s)
	})
}

// Pool returns the pool named team/name, or nil.
func (v *View) Pool(name string) *record.Pool {
	p, _ := v.records.Get(record.PoolKey(name)).(*record.Pool)
	return p
}

// Repository returns how far a Git repository is deployed, or nil if it never was.
func (v *View) Repository(name string) *record.Repository {
	r, _ := v.records.Get(record.RepositoryKey(name)).(*record.Repository)
	return r
}

// Agents yields the agents that have joined and are not lost, by id.
func (v *View) Agents(yield func(*record.Agent) bool) {
	ascendKind(v.records, record.PrefixAgent, yield)
}

// Run returns a run, or nil if it is unknown or no longer kept.
func (v *View) Run(job, id string) *record.Run {
	r, _ := v.records.Get(record.RunKey(job, id)).(*record.Run)
	return v.Resolve(r)
}

// Task returns a task, or nil if it is unknown or no longer kept.
func (v *View) Task(id string) *record.Task {
	return v.tasks.Get(id)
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
	v.records.Descend(pivot)(func(key string, m record.Message) bool {
		return strings.HasPrefix(key, prefix) && yield(m.(*record.Run))
	})
}

// AllRuns yields the runs of all jobs, grouped by job, newest first.
func (v *View) AllRuns(yield func(*record.Run) bool) {
	v.records.Descend(record.PrefixRun + "\xff")(func(_ string, m record.Message) bool {
		r, ok := m.(*record.Run)
		return ok && yield(r)
	})
}

// Tasks yields the tasks of all jobs with ids from the given one on, by id.
func (v *View) Tasks(from string, yield func(*record.Task) bool) {
	v.tasks.Ascend(from)(func(_ string, t *record.Task) bool { return yield(t) })
}

// JobTasks yields a job's tasks with ids from the given one on, by id: live ones, and ended ones that are
// still kept.
func (v *View) JobTasks(job, from string, yield func(*record.Task) bool) {
	first := &record.Task{Job: job, Id: from}
	v.byJob.Ascend(first)(func(t *record.Task) bool { return t.Job == job && yield(t) })
}

// AgentTasks yields the tasks on an agent with ids from the given one on, by id: live ones, and ended
// ones that are still kept.
func (v *View) AgentTasks(agent, from string, yield func(*record.Task) bool) {
	v.byAgent.Ascend(agentTask{agent, from})(func(p agentTask) bool {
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
			v.records.Ascend(max(first, from))(func(key string, m record.Message) bool {
				if key >= end {
					return false
				}
				more = yield(key, m)
				return more
			})
		}
		others("", record.PrefixTask)
		if more && from < afterTasks {
			firstID := strings.TrimPrefix(max(from, record.PrefixTask), record.PrefixTask)
			v.tasks.Ascend(firstID)(func(id string, t *record.Task) bool {
				more = yield(record.TaskKey(id), t)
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
	tree.Ascend(pivot)(func(key string, m record.Message) bool {
		return strings.HasPrefix(key, prefix) && yield(m.(T))
	})
}

// ascendKind yields all records of one type, from a key on. It stops at the first record of another type,
// because comparing each key would take longer than everything else.
func ascendKind[T record.Message](tree *btree.Map[string, record.Message], from string, yield func(T) bool) {
	tree.Ascend(from)(func(_ string, m record.Message) bool {
		r, ok := m.(T)
		return ok && yield(r)
	})
}

package sim

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// users send requests, and retry them with the same idempotency key until they get a reply.
type users struct {
	w           *world
	seq         int
	requests    map[uint64]*request // in flight, by id
	waiting     []*request          // to be retried
	byID        map[uint64]*request
	byName      map[string]*request
	nextUnblock time.Time
	resumed     map[slot]bool // deploys, by number, that were resumed after all faults had ended
}

type request struct {
	core.Request
	name   string
	target *schedulerProcess // the scheduler that it was last sent to
	result *core.Result      // set by the first successful reply
}

func newUsers(w *world) *users {
	return &users{
		w:        w,
		requests: map[uint64]*request{},
		byID:     map[uint64]*request{},
		byName:   map[string]*request{},
		resumed:  map[slot]bool{},
	}
}

const (
	services = 4
	crons    = 2
	batches  = 2
)

// act sends a random request, or repeats one.
func (u *users) act() {
	if u.w.apparentLeader() == nil {
		return
	}
	if len(u.waiting) > 0 {
		r := u.waiting[0]
		u.waiting = u.waiting[1:]
		u.send(r)
		return
	}
	u.w.perform(u.w.choose(u.w.requestKinds))
}

func (u *users) anyService() string { return serviceName(u.w.rng.IntN(services)) }

// serviceName returns the name of a service. Some services are not production, and may be preempted.
func serviceName(i int) string {
	return fmt.Sprintf("team/%s/service-%d", []string{"prod", "devel"}[i/2], i)
}

// randomExpiry returns when a change should be reverted, mostly 0 for never.
func (u *users) randomExpiry() int64 {
	if !u.w.chance(4) {
		return 0
	}
	return u.w.now.Add(u.w.randDuration(20 * time.Minute)).UnixMilli()
}

// anyJob returns the name of a job that may or may not exist.
func (u *users) anyJob() string {
	rng := u.w.rng
	switch rng.IntN(4) {
	case 0:
		return fmt.Sprintf("team/prod/cron-%d", rng.IntN(crons))
	case 1:
		return fmt.Sprintf("team/devel/batch-%d", rng.IntN(batches))
	}
	return u.anyService()
}

// revision returns the revision that a user expects a job to have: mostly none, sometimes the right one,
// and sometimes a wrong one.
func (u *users) revision(job string) *uint64 {
	j, ok := u.w.journal.decoded[record.JobKey(job)].(*record.Job)
	if !ok || !u.w.chance(3) {
		return nil
	}
	n := j.Revision + uint64(u.w.rng.IntN(2))
	return &n
}

func (u *users) anyTask() *record.Task {
	if tasks := pick(u.w, u.w.journal.tasks, u.w.journal.liveTasks)(); len(tasks) > 0 {
		return tasks[u.w.rng.IntN(len(tasks))]
	}
	return nil
}

// withBehaviour sets the spec's command to the encoded behaviour.
func withBehaviour(spec *api.Spec, b behaviour) *api.Spec {
	text, err := json.Marshal(b)
	if err != nil {
		panic(err)
	}
	spec.Command = string(text)
	return spec
}

func (u *users) put(spec *api.Spec) core.Op {
	return core.PutJob{Job: expand(spec), Supersede: u.w.chance(2), Resume: u.w.chance(2)}
}

func expand(spec *api.Spec) *admit.Job {
	if problems := spec.Validate(); len(problems) > 0 {
		panic(fmt.Sprint(problems))
	}
	lookups := admit.Lookups{}
	if spec.Image != "" {
		lookups[""] = admit.Lookup{Image: fmt.Appendf(nil, `{"containerizers":[%q]}`, spec.Containerizer)}
	}
	job, err := admit.Expand(spec, lookups)
	if err != nil {
		panic(err)
	}
	return job
}

// submit sends a new request with a unique idempotency key.
func (u *users) submit(op core.Op) { u.submitAs(core.By{}, op) }

// submitAudited is like submit, but the request gets an event in the audit log when it takes effect.
func (u *users) submitAudited(op core.Op) { u.submitAs(core.By{Operation: "simulated"}, op) }

func (u *users) submitAs(by core.By, op core.Op) {
	u.seq++
	name := fmt.Sprintf("request-%d", u.seq)
	u.send(&request{
		name:    name,
		Request: core.Request{ID: uint64(u.seq), Actor: name, By: by, IdempotencyKey: name, Digest: name, Op: op},
	})
}

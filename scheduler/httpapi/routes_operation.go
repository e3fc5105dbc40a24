package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// operation describes one operation of the API. The files routes*.go have a literal for each.
type operation struct {
	id          string
	route       string // method and path: "GET /v1/jobs"
	summary     string
	description string // details beyond the summary
	perm        permission

	// maxBody is the maximum size of the request's body in bytes; 0 means maxSmallBody. If the body is optional, a
	// request without one has all defaults.
	maxBody      int64
	optionalBody bool

	// servedBy selects the scheduler that serves a read. Writes always go to the leader.
	servedBy readRouting
	// local means that any scheduler executes this write itself, since it changes nothing.
	local bool
	// extraStatuses lists the statuses that it returns besides the ones common to all operations of its kind.
	extraStatuses []int
	// content describes a response that is not one JSON document of the API.
	content *content
	// headers describes the headers of the response. It defaults to the entry in writeHeaderDocs for the response's
	// type.
	headers headerDocs
	// unlimited exempts callers who cannot wait and send no token from rate limits: load balancers, and agents that
	// launch many tasks concurrently.
	unlimited bool

	body reflect.Type // nil if it takes none
	tag  string       // group of operations in the description
}

func (o *operation) method() string { method, _, _ := strings.Cut(o.route, " "); return method }
func (o *operation) path() string   { _, path, _ := strings.Cut(o.route, " "); return path }

// operations holds the operations of the API by method and path.
type operations map[string]*operation

// lookup returns the operation that a request is for. For an unknown route, it returns one that nobody may
// call.
func (all operations) lookup(r *http.Request) *operation {
	if o := all[r.Method+" "+writerOf(r.Context()).route]; o != nil {
		return o
	}
	return &operation{maxBody: maxSmallBody}
}

// add registers an operation. One without a permission would be open to everybody, so it is an error.
func (all operations) add(o operation) (*operation, error) {
	if o.perm.scope == nobody {
		return nil, fmt.Errorf("operation %s, %s, does not say who may call it", o.id, o.route)
	}
	if all[o.route] != nil {
		return nil, fmt.Errorf("operations %s and %s are both at %s", all[o.route].id, o.id, o.route)
	}
	if o.maxBody == 0 {
		o.maxBody = maxSmallBody
	}
	all[o.route] = &o
	return &o, nil
}

// readRouting selects the scheduler that serves a read.
type readRouting struct {
	// needsLeader reports whether the response needs observations of the cluster, which only the leader has, because
	// they are not in the journal; nil means never. Without a leader, any scheduler responds from its own state.
	needsLeader func(s *handlerDeps, v *engine.View, path map[string]string) bool
	// noFallback means that only the leader can respond.
	noFallback bool
	// pinned means that the request is about the scheduler that receives it, however old its state is.
	pinned bool
	// pinnedWithoutLeader lets an operator choose among the schedulers' last states.
	pinnedWithoutLeader bool
	// isFeed means that routers replace their backends with the response.
	isFeed bool
}

var (
	thisScheduler = readRouting{pinned: true}
	feedOfRouters = readRouting{isFeed: true}
	leaderFirst   = leaderIf(func(*handlerDeps, *engine.View, map[string]string) bool { return true })
	leaderOnly    = readRouting{needsLeader: leaderFirst.needsLeader, noFallback: true}
)

func leaderIf(needsLeader func(*handlerDeps, *engine.View, map[string]string) bool) readRouting {
	return readRouting{needsLeader: needsLeader}
}

// jobNeedsLeader reports whether the leader knows more about a job: why its tasks wait, or whether they are
// announced.
func jobNeedsLeader(s *handlerDeps, v *engine.View, path map[string]string) bool {
	job := JobPath{path["team"], path["stage"], path["name"]}.key()
	r := v.Job(job)
	return len(countPending(v, job)) > 0 || r != nil && s.announces(s.specs.Get(v.Deploy(job, r.Deploy)))
}

// isTaskPending reports whether a task is pending. Only the leader knows why.
func isTaskPending(_ *handlerDeps, v *engine.View, path map[string]string) bool {
	t := v.Task(path["task"])
	return t != nil && t.State == record.TaskState_TASK_STATE_PENDING
}

// roleOf returns the role that an operation requires.
func (all operations) roleOf(operation string) access.Role {
	for _, o := range all {
		if o.id == operation {
			return o.perm.role
		}
	}
	return access.None
}

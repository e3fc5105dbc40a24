package serverset

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// reconciler keeps the ServerSets in sync with the jobs during one term of leadership.
type reconciler struct {
	*Announcer
	cluster string
	term    term
	planner *planner
	workers sync.WaitGroup
	changes Changes

	announced announcedQueue
	mu        sync.Mutex
	jobs      map[string]jobPlan   // announced jobs, including those with errors
	ensembles map[string]*ensemble // by servers; "" is the configured ensemble
}

// maxEnsembles is how many ensembles jobs may use in addition to the configured one. Each needs a
// connection, and slows things down if it does not respond.
const maxEnsembles = 16

func (a *Announcer) newReconciler(c *record.Cluster, epoch uint64) *reconciler {
	rc := &reconciler{Announcer: a, changes: a.Scheduler.Changes(),
		announced: announcedQueue{ready: make(chan struct{}, 1)}, cluster: clusterName(c), term: termOf(c, epoch),
		jobs: map[string]jobPlan{}, ensembles: map[string]*ensemble{}}
	rc.planner = &planner{owner: rc.ownerAt, locator: a.locator, specs: map[string]*announceSpec{}}
	return rc
}

// ownerAt returns the owner in the metadata of members in an ensemble.
func (rc *reconciler) ownerAt(servers string) string {
	if servers == "" {
		return rc.cluster
	}
	return registryOf(rc.cluster, servers)
}

func splitServers(servers string) []string { return strings.Split(servers, ",") }

// run announces instances until the leadership ends.
func (rc *reconciler) run(ctx context.Context) {
	defer rc.workers.Wait()
	rc.workers.Go(func() { rc.announced.run(ctx, rc.Announcer) })
	for {
		names, all, err := rc.changes.Next(ctx)
		began := time.Now()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			rc.Log.Warn("cannot follow endpoint changes; retrying", "error", err)
			began = began.Add(-time.Second)
		default:
			rc.update(ctx, rc.Scheduler.View(), names, all)
		}
		if retry.Sleep(ctx, throttleDelay(time.Since(began))) != nil {
			return
		}
	}
}

// update updates the announcements of changed jobs.
func (rc *reconciler) update(ctx context.Context, v View, names []string, all bool) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if all {
		names = slices.Collect(maps.Keys(rc.jobs))
		v.Jobs("", func(r *record.Job) bool {
			names = append(names, r.Key)
			return true
		})
		slices.Sort(names)
		names = slices.Compact(names)
	}
	before, needsEnsemble := map[string]jobPlan{}, all
	for _, name := range names {
		prev, known := rc.jobs[name]
		cur := rc.planner.plan(v, name, prev.claims)
		if cur.watchTasks != prev.watchTasks {
			rc.changes.SetWatched(name, cur.watchTasks)
		}
		if !known && len(cur.claims) == 0 && cur.err == nil {
			continue
		}
		if len(cur.claims) == 0 && cur.err == nil {
			delete(rc.jobs, name)
		} else {
			rc.jobs[name] = cur
		}
		if known && prev.created == cur.created && sameClaims(prev.claims, cur.claims) {
			continue
		}
		before[name] = prev
		needsEnsemble = needsEnsemble ||
			slices.ContainsFunc(cur.claims, func(c claim) bool { return rc.ensembles[c.loc.servers] == nil })
	}
	var opened []string
	if needsEnsemble {
		opened = rc.openEnsembles()
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		rc.updateClaims(name, before[name].claims)
	}
	for _, servers := range opened {
		rc.startEnsemble(ctx, servers)
	}
}

// updateClaims updates a job's members in the ensembles.
func (rc *reconciler) updateClaims(name string, before []claim) {
	cur := rc.jobs[name]
	for _, c := range before {
		e := rc.ensembles[c.loc.servers]
		if e != nil && !slices.ContainsFunc(cur.claims, func(n claim) bool { return n.loc == c.loc }) {
			e.release(c.loc.path, name)
		}
	}
	for _, c := range cur.claims {
		if e := rc.ensembles[c.loc.servers]; e != nil {
			e.claim(c.loc.path, name, share{cur.created, c.members, c.waiting})
		}
	}
}

// openEnsembles opens the ensembles that jobs specify, up to the limit. Ensembles of older jobs come first, so
// that all leaders choose the same.
func (rc *reconciler) openEnsembles() (opened []string) {
	oldest := map[string]int64{}
	if rc.locator.home != "" {
		oldest[""] = 0
	}
	for _, j := range rc.jobs {
		for _, c := range j.claims {
			if prev, ok := oldest[c.loc.servers]; !ok || j.created < prev {
				oldest[c.loc.servers] = j.created
			}
		}
	}
	ordered := slices.SortedFunc(maps.Keys(oldest), func(a, b string) int {
		return cmp.Or(cmp.Compare(min(len(a), 1), min(len(b), 1)), cmp.Compare(oldest[a], oldest[b]), cmp.Compare(a, b))
	})
	for _, servers := range ordered {
		if rc.addEnsemble(servers) {
			opened = append(opened, servers)
		}
	}
	return opened
}

// addEnsemble creates an ensemble unless it exists or the limit is reached.
func (rc *reconciler) addEnsemble(servers string) bool {
	home := rc.ensembles[""]
	limit := maxEnsembles
	if home != nil || servers == "" {
		limit++
	}
	if rc.ensembles[servers] != nil || len(rc.ensembles) >= limit {
		return false
	}
	e, err := rc.newEnsemble(servers)
	if err != nil {
		rc.Log.Error("cannot announce instances", "zookeeper", servers, "error", err)
		return false
	}
	rc.ensembles[servers] = e
	if e.external && home != nil {
		home.setExternal(servers, true)
	}
	return true
}

// startEnsemble runs an ensemble. It first adds all claims, because the ensemble removes members without a
// claim.
func (rc *reconciler) startEnsemble(ctx context.Context, servers string) {
	for name, j := range rc.jobs {
		for _, c := range j.claims {
			if c.loc.servers == servers {
				rc.ensembles[servers].claim(c.loc.path, name, share{j.created, c.members, c.waiting})
			}
		}
	}
	e := rc.ensembles[servers]
	e.externals.onLoad = func(all []string) { rc.openLeftovers(ctx, all) }
	rc.workers.Go(func() {
		e.run(ctx)
		rc.removeEnsemble(ctx, servers)
	})
}

// removeEnsemble removes an ensemble that is no longer needed, and opens any that the limit had excluded.
func (rc *reconciler) removeEnsemble(ctx context.Context, servers string) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	delete(rc.ensembles, servers)
	if home := rc.ensembles[""]; home != nil {
		home.setExternal(servers, false)
	}
	for _, servers := range rc.openEnsembles() {
		rc.startEnsemble(ctx, servers)
	}
}

// openLeftovers opens ensembles that earlier leaders used, to clean up there.
func (rc *reconciler) openLeftovers(ctx context.Context, all []string) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	for _, servers := range all {
		if ctx.Err() == nil && rc.addEnsemble(servers) {
			rc.startEnsemble(ctx, servers)
		}
	}
}

func (rc *reconciler) allEnsembles() []*ensemble {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	return slices.Collect(maps.Values(rc.ensembles))
}

func (rc *reconciler) problem(name string) string {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	j := rc.jobs[name]
	if j.err != nil {
		return j.err.Error()
	}
	for _, c := range j.claims {
		e := rc.ensembles[c.loc.servers]
		if e == nil {
			return fmt.Sprintf("ZooKeeper %s is one too many: jobs may name %d beside that of the scheduler's "+
				"configuration", c.loc.servers, maxEnsembles)
		}
		if reason := e.problem(c.loc.path, name); reason != "" {
			return reason
		}
	}
	return ""
}

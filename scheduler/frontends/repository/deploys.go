package repository

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// activeDeploy returns the deploy of a job that is in progress, nil if there is none.
func activeDeploy(v *engine.View, job string) *record.Deploy {
	j := v.Job(job)
	if j == nil {
		return nil
	}
	if d := v.Deploy(job, j.Deploy); d != nil && !d.State.Terminal() {
		return d
	}
	if r := v.Rollout(job); r != nil {
		if d := v.Deploy(job, r.Deploy); d != nil && !d.State.Terminal() {
			return d
		}
	}
	return nil
}

const msgDeploysHeld = "deploys are stopped in the whole cluster"

// deploysHeld reports whether an operator has put a hold on new deploys.
func (f *follower) deploysHeld() (ok bool) {
	f.Engine.View().Stops(func(s *record.Stop) bool { ok = ok || s.What == string(api.WorkDeploys); return !ok })
	return ok
}

// activeGroups returns the deploy groups in progress, by member. A group may still deploy or roll back a member that
// has no deploy in progress.
func activeGroups(v *engine.View) map[string][]*record.Group {
	groups := map[string][]*record.Group{}
	for g := range v.Groups {
		if !g.State.Terminal() {
			for _, m := range g.Members {
				groups[m.Job] = append(groups[m.Job], g)
			}
		}
	}
	return groups
}

// replacement is the repository's own work in progress that a change ends, since a newer commit may be the fix.
type replacement uint8

const (
	replacesNothing replacement = iota
	replacesDeploy
	replacesGroup
)

// checkObstacles returns what a change replaces, or a waitError. Core itself makes it wait for update.before.
func (f *follower) checkObstacles(v *engine.View, repo *record.Repository, ch change) (replacement, error) {
	groups, replaced := activeGroups(v), replacesNothing
	for _, job := range ch.dependencies() {
		isInChange := slices.ContainsFunc(ch.recs, func(rec *record.RepositoryJob) bool { return rec.Job == job })
		if !isInChange && groups[job] != nil && v.Job(job) == nil && f.isInScope(scopeOf(job)) {
			return 0, waitErrorf("%s needs %s, which a deploy group has yet to create", ch.jobs[0].Spec.Job, job)
		}
	}
	for _, rec := range ch.recs {
		if v.Job(rec.Job).GetRemoving() {
			return 0, waitErrorf("%s is being removed", rec.Job)
		}
		if old := ch.repeated[rec.Job]; old != nil && lastAttempt(v, f.Name, old).isOverruled(old) {
			return 0, waitErrorf("%s was changed during the check", rec.Job)
		}
		if d := activeDeploy(v, rec.Job); d != nil {
			if !f.ownsDeploy(v, repo, d) {
				return 0, waitErrorf("deploy %d of %s is in progress, by %s", d.Number, d.Job, d.Author)
			}
			replaced = max(replaced, replacesDeploy)
		}
		for _, g := range groups[rec.Job] {
			if !f.mayReplace(g, ch) {
				return 0, waitErrorf("deploy group %s, which has %s, is in progress", g.Id, rec.Job)
			}
			replaced = replacesGroup
		}
	}
	return replaced, nil
}

// mayReplace reports whether a change may end a group. It must not cut short a rollback that a person has asked for,
// or strand a job that has moved to another file.
func (f *follower) mayReplace(g *record.Group, ch change) bool {
	isSplit := slices.ContainsFunc(g.Members, func(m *record.GroupMember) bool { return ch.elsewhere(m.Job) })
	return g.Actor == Actor(f.Name) && ch.hasNewDefinition() && !g.WasEndedByPerson() && !isSplit
}

// ownsDeploy reports whether a deploy in progress began for a commit of this repository.
func (f *follower) ownsDeploy(v *engine.View, repo *record.Repository, d *record.Deploy) bool {
	if !d.IsRestart() && intentOf(v, d.Job).Actor == Actor(f.Name) {
		return true
	}
	old := storedJob(repo, d.Job)
	return old != nil && isOwnDeploy(old, d) || v.Group(d.Group).GetActor() == Actor(f.Name)
}

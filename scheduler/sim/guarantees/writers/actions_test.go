package writers

import (
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// jobs are the members of the group, in order. It creates "new", and has no change for "same".
var jobs = []string{"a", "new", "b", "c", "same"}

func releaseOf(b string) file { return file{"a": "v2", "new": "v2", "b": b, "c": "v2", "same": "v1"} }

// A writer prepares its action before either writer of a sequence acts.
type writer struct {
	name    string
	prepare func(*world) (act func())
}

func immediate(name string, act func(*world)) writer {
	return writer{name, func(w *world) func() { return func() { act(w) } }}
}

func allWriters() []writer {
	all := []writer{
		immediate("nobody", func(*world) {}),
		immediate("failover", (*world).elect),
		immediate("release", (*world).release),
		immediate("secret", (*world).rotateSecret),
		immediate("cancel-group", (*world).cancelGroups),
		immediate("retry", func(w *world) { w.putGroup(releaseOf(w.phase.b), core.PutGroup{}) }),
		immediate("other-group", func(w *world) { w.putGroup(file{"c": "v3", "same": "v3"}, core.PutGroup{}) }),
		immediate("replace", func(w *world) { w.putGroup(releaseOf("v3"), core.PutGroup{Supersede: true}) }),
		immediate("replace-bad", func(w *world) { w.putGroup(releaseOf("bad3"), core.PutGroup{Supersede: true}) }),
		immediate("replace-part", func(w *world) { w.putGroup(file{"a": "v3", "b": "bad3"}, core.PutGroup{Supersede: true}) }),
		delayed("commit", "c", func(w *world, revision *uint64) core.Reply {
			return w.putGroup(file{"a": "v1", "b": "v1", "c": "v4"},
				core.PutGroup{Supersede: true, BasedOn: map[string]uint64{stage + "c": *revision}})
		}),
	}
	for _, job := range jobs {
		all = append(all, writersOf(job)...)
	}
	return all
}

func writersOf(job string) []writer {
	return []writer{
		immediate("hotfix-"+job, func(w *world) { w.putJob(job, "hotfix", nil) }),
		immediate("break-"+job, func(w *world) { w.putJob(job, "bad-hotfix", nil) }),
		immediate("v1-"+job, func(w *world) { w.putJob(job, "v1", nil) }),
		immediate("v2-"+job, func(w *world) { w.putJob(job, "v2", nil) }),
		immediate("cancel-"+job, func(w *world) { w.cancel(job) }),
		immediate("bounce-"+job, func(w *world) { w.request(core.Bounce{Job: stage + job}, nil) }),
		immediate("remove-"+job, func(w *world) {
			w.request(core.RemoveJob{Job: stage + job}, func(core.Result) { w.submit(job, "", "") })
		}),
		immediate("scale-"+job, func(w *world) {
			w.request(core.ScaleJob{Job: stage + job, Instances: 2}, func(core.Result) { w.newest[job].instances = 2 })
		}),
		delayed("confirm-"+job, job, func(w *world, revision *uint64) core.Reply {
			return w.putJob(job, "confirmed", revision)
		}),
		delayed("rollback-"+job, job, func(w *world, revision *uint64) core.Reply { return w.rollBack(job, revision) }),
	}
}

// delayed returns a writer that looks at a job first, and writes later.
func delayed(name, job string, write func(w *world, revision *uint64) core.Reply) writer {
	return writer{name, func(w *world) func() {
		revision, seen := w.intentRevision(job), w.newest[job].number
		return func() {
			newest, version := w.newest[job], w.version(job)
			reply := write(w, &revision)
			if newest.number != seen {
				hasLeftNothing := version == "" && newest.group != "" && w.group(newest.group).State == rolledBack
				w.require(w.version(job) == version || hasLeftNothing, "a delayed write of %s undoes a newer one", job)
				return
			}
			w.require(reply.Err == nil || reply.Err.Kind != core.Superseded, "nothing has superseded a write of %s", job)
			w.newest[job].instances = newest.instances
		}
	}}
}

func (w *world) putJob(job, version string, basedOn *uint64) core.Reply {
	op := core.PutJob{Job: w.spec(job, version), Supersede: true, BasedOn: basedOn}
	return w.request(op, func(core.Result) { w.submit(job, "", version) })
}

func (w *world) putGroup(want file, op core.PutGroup) core.Reply {
	for _, job := range jobs {
		if want[job] != "" {
			op.Jobs = append(op.Jobs, w.spec(job, want[job]))
		}
	}
	g := w.expectGroup(want, op.Supersede)
	return w.request(op, func(r core.Result) {
		if !r.Changed {
			return
		}
		for job, version := range want {
			w.submit(job, r.Group, version)
		}
		w.groups[r.Group] = g
	})
}

// rollBack reverses a deploy in progress, which fails its group like a cancel, or else deploys an earlier version.
func (w *world) rollBack(job string, basedOn *uint64) core.Reply {
	j := w.job(job)
	if j == nil {
		return core.Reply{Err: &core.Error{Kind: core.NotFound}}
	}
	d, group := w.deploy(j.Key, j.LastDeploy), w.newest[job].group
	isRepetition := func(r core.Result) bool {
		return !r.Changed && d.State != record.DeployState_DEPLOY_STATE_ROLLING_BACK
	}
	reply := w.request(core.RollBack{Job: j.Key, BasedOn: basedOn}, func(r core.Result) {
		if isRepetition(r) {
			return
		}
		if d.State.Terminal() || d.Group == "" || d.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK {
			group = ""
		}
		w.submit(job, group, inFlight)
	})
	if reply.Err == nil && !isRepetition(reply.Result) {
		w.newest[job].version = w.version(job)
	}
	return reply
}

func (w *world) cancel(job string) {
	j := w.job(job)
	w.request(core.SteerDeploy{Job: stage + job, Action: core.SteerCancel}, func(core.Result) {
		d := w.deploy(j.Key, j.LastDeploy)
		if d.Kind == record.DeployKind_DEPLOY_KIND_BOUNCE || d.Kind == record.DeployKind_DEPLOY_KIND_SECRET {
			return
		}
		w.contest(job)
		w.newest[job].isUncertain = true
		w.newest[job].cancelled = versionOf(d)
	})
}

func (w *world) cancelGroups() {
	for g := range w.groupRecords {
		w.request(core.CancelGroup{ID: g.Id}, func(core.Result) { w.groups[g.Id].isContested = true })
	}
}

func (w *world) rotateSecret() {
	old, _ := w.journal[record.SecretKey(secret)].(*record.Secret)
	w.request(core.SetSecret{Name: secret, After: old.GetLast(),
		Set: map[string]*record.Sealed{"password": {Key: "key", Value: []byte("value")}}}, nil)
}

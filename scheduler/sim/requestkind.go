package sim

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// requestKinds are what users do. A test fails unless they send every operation of core.
var requestKinds = []action{
	{"deploy", withServices, 20, send(func(u *users) core.Op { return u.put(u.service(u.anyService())) })},
	{"steer", "steering", 30, func(w *world) { w.users.steer(w.users.anyService()) }},
	{"group", "groups", 4, func(w *world) { w.users.deployGroup() }},
	{"scale", "scaling", 6, send((*users).scale)},
	{"autoscale", withAutoscale, 20, send((*users).autoscale)},
	{"pause", "pauses", 10, send((*users).pauseOrResume)},
	{"kill", "kills", 10, send((*users).killOrCancel)},
	{"remove", "removals", 2, send(func(u *users) core.Op { return core.RemoveJob{Job: u.anyJob()} })},
	{"cron", withCrons, 10, send((*users).cronOp)},
	{"batch", withBatches, 15, send((*users).batchOp)},
	{"workflow", withWorkflows, 50, func(w *world) { w.users.actOnWorkflows() }},
	{"backlog", withBacklog, 1, func(w *world) { w.users.startBacklog() }},
	{"volume", withVolumes, 8, func(w *world) { w.users.actOnVolume() }},
	{"rebalance", "spread", 2, send(func(u *users) core.Op {
		return core.Rebalance{Jobs: []string{u.anyService()}}
	})},
	{"dedicate", withDedications, 12, func(w *world) { w.users.actOnDedications() }},
	{"plan", always, 1, send(func(u *users) core.Op {
		return core.PlanJobs{Jobs: []*admit.Job{expand(u.service(u.anyService()))}}
	})},
	{"quota", "quotas", 3, send((*users).quotaOp)},
	{"stop", "work-holds", 3, send((*users).stopOp)},
	{"quarantine", "quarantines", 2, send((*users).quarantineOp)},
	{"secret", withSecrets, 6, send((*users).secretOp)},
	{"identity", withIdentity, 4, send((*users).identityOp)},
	{"webhook", "webhooks", 5, send((*users).webhookOp)},
	{"switch users", withStageUsers, 2, send(func(u *users) core.Op {
		return core.SwitchUsers{Stages: []string{api.JobKey(u.anyJob()).Scope()}}
	})},
	{"administer", "administration", 8, send((*users).adminOp)},
}

func send(op func(*users) core.Op) func(*world) {
	return func(w *world) { w.users.submit(op(w.users)) }
}

func (u *users) scale() core.Op {
	job := u.anyService()
	return core.ScaleJob{
		Job: job, Instances: u.w.rng.IntN(8) * u.w.scale, IfMatch: u.revision(job), Until: u.randomExpiry(),
	}
}

func (u *users) pauseOrResume() core.Op {
	job := u.anyJob()
	return pick[core.Op](u.w, core.PauseJob{Job: job, Reason: "sim", Until: u.randomExpiry()}, core.ResumeJob{Job: job})
}

func (u *users) killOrCancel() core.Op {
	t := u.anyTask()
	if t.GetRun() != "" && u.w.chance(2) {
		return core.CancelRun{Job: t.Job, Run: t.Run}
	}
	return core.KillTask{Task: t.GetId()}
}

func (u *users) cronOp() core.Op {
	job := fmt.Sprintf("team/prod/cron-%d", u.w.rng.IntN(crons))
	if u.w.chance(2) {
		return u.put(u.cron(job))
	}
	return u.withSizes(core.StartRuns{Job: job, Runs: make([]core.NewRun, 1+u.w.rng.IntN(3))})
}

func (u *users) batchOp() core.Op {
	w := u.w
	job := fmt.Sprintf("team/devel/batch-%d", w.rng.IntN(batches))
	switch {
	case w.chance(3):
		return u.put(u.batch(job))
	case w.chance(20):
		return core.StageInputs{Job: job}
	}
	op := core.StartRuns{Job: job}
	for range (1 + w.rng.IntN(5)) * w.scale {
		op.Runs = append(op.Runs, core.NewRun{Group: fmt.Sprint("build-", w.rng.IntN(3))})
	}
	if w.chance(6) {
		op.Runs[0].Deploy = uint32(1 + w.rng.IntN(3))
	}
	return u.withSizes(op)
}

func (u *users) quotaOp() core.Op {
	w := u.w
	if w.chance(3) {
		return core.RemoveQuota{Team: "team"}
	}
	limit := func(n int64) *int64 { return pick(w, nil, new((1+w.rng.Int64N(10))*n*int64(w.scale))) }
	allowance := func() *record.Allowance {
		return &record.Allowance{Cpus: limit(1000), Disk: limit(1000_000), Ports: limit(4)}
	}
	return core.SetQuota{Team: "team", Production: allowance(), Other: allowance(), Weight: pick[uint32](w, 0, 300)}
}

var heldWork = []api.Work{api.WorkDeploys, api.WorkCrons, api.WorkBounces, api.WorkReplacements}

func (u *users) stopOp() core.Op {
	if u.w.chance(2) {
		return core.ResumeWork{Kinds: heldWork}
	}
	until := u.w.now.Add(u.w.randDuration(5 * time.Minute)).UnixMilli()
	return core.StopWork{Kinds: []api.Work{pick(u.w, heldWork...)}, Reason: "sim", Until: until}
}

func (u *users) quarantineOp() core.Op {
	if all := recordsOf[*record.Quarantine](u.w.journal.state); len(all) > 0 {
		return core.ReleaseQuarantine{Owner: core.OwnerOf(all[0])}
	}
	owner := core.Owner{Kind: api.QuarantineRepository, Name: "jobs"}
	if j := u.w.journal.job(u.anyJob()); j != nil && !j.Removing {
		owner = core.Owner{Kind: api.QuarantineJob, Name: j.Key}
	}
	return core.Quarantine{Owner: owner, Reason: "sim"}
}

func (u *users) secretOp() core.Op {
	const name = "team/db"
	old, _ := u.w.journal.decoded[record.SecretKey(name)].(*record.Secret)
	sealed := &record.Sealed{Key: "key", Value: []byte("value")}
	reader := u.anyTask()
	if len(old.GetVersions()) == 0 || reader.GetAgent() == "" || u.w.chance(2) {
		return core.SetSecret{Name: name, After: old.GetLast(), Set: map[string]*record.Sealed{"password": sealed}}
	}
	return pick[core.Op](u.w,
		core.RemoveSecret{Name: name, Force: u.w.chance(2)},
		core.ResealSecrets{Sealed: map[string]*record.Sealed{record.SealedKey(name, "password", old.Last): sealed}},
		core.ReadSecrets{Task: reader.Id, Versions: map[string]uint32{name: old.Last}})
}

func (u *users) identityOp() core.Op {
	keys, _ := u.w.journal.decoded[record.KeySigningKeys].(*record.SigningKeys)
	key, job := keys.Pending().GetId(), serviceName(0)
	switch {
	case u.w.chance(3):
		return pick[core.Op](u.w,
			core.GrantJob{Job: job, Team: "team", Role: "viewer"}, core.RemoveJobGrant{Job: job, Team: "team"})
	case key == "":
		return core.CreateSigningKey{ID: fmt.Sprint("key-", u.seq), Private: &record.Sealed{Key: "key"}}
	}
	return pick[core.Op](u.w,
		core.NoteSigningKey{ID: key, Published: true}, core.ActivateSigningKey{ID: key}, core.RemoveSigningKey{ID: key})
}

func (u *users) webhookOp() core.Op {
	all := recordsOf[*record.Webhook](u.w.journal.state)
	if len(all) == 0 {
		return core.CreateWebhook{Webhook: &record.Webhook{Team: "team", Url: "http://hook/"}}
	}
	id := all[0].Id
	dead := []*record.DeadLetter{{Webhook: id, At: &record.Position{Index: u.w.journal.index}, Type: "job.created"}}
	return pick[core.Op](u.w,
		core.UpdateWebhook{ID: id, URL: fmt.Sprint("http://hook/", u.seq)}, core.RotateSecret{ID: id, Secret: "secret"},
		core.DisableWebhook{ID: id, Reason: "sim"}, core.EnableWebhook{ID: id}, core.RemoveWebhook{ID: id},
		core.SaveDeliveries{Webhooks: []core.DeliveryProgress{{ID: id, Revision: all[0].Revision, Dead: dead}}},
		core.Redeliver{ID: id}, core.DropDeadLetters{ID: id})
}

func (u *users) adminOp() core.Op {
	t := &record.Token{Id: pick(u.w, "a", "b"), Team: "team", Role: "viewer"}
	task := u.anyTask().GetId()
	return pick[core.Op](u.w,
		core.InitToken{Token: t}, core.CreateToken{Token: t}, core.RevokeToken{ID: t.Id},
		core.UseTokens{Uses: []core.TokenUse{{ID: t.Id, At: u.w.now.UnixMilli()}}},
		core.SignOut{Session: t.Id, KeepFor: 1000},
		core.ReportAttention{Changes: []core.AttentionChange{{
			Attention: api.Attention{Job: u.anyTask().GetJob(), Reason: api.AttentionTasksFailing, Message: "sim"}}}},
		core.ReportRenewals{Changes: []core.RenewalChange{{Task: task, Overdue: true}}}, core.SetTrust{},
		core.ReportSources{Jobs: []core.JobSources{{Job: u.anyTask().GetJob()}}},
		core.ReportAPIURLs{Changes: []core.APIURLChange{{Task: task, URLs: []string{"old"}, Lost: "old"}}},
		core.PermitExec{Task: task, Command: []string{"ls"}},
		core.SaveRepository{Repository: &record.Repository{Name: "jobs"}}, core.StepDown{})
}

// liftRestrictions ends quotas and quarantines, so that every job can get what it wants.
func (u *users) liftRestrictions() {
	j := u.w.journal
	if j.decoded[record.QuotaKey("team")] != nil {
		u.submit(core.RemoveQuota{Team: "team"})
	}
	for _, q := range recordsOf[*record.Quarantine](j.state) {
		u.submit(core.ReleaseQuarantine{Owner: core.OwnerOf(q)})
	}
}

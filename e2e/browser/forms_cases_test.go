package browser

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// formCases has a row for each action, by the path template of its form.
func formCases() map[string]formCase {
	all := map[string]formCase{}
	for _, cases := range []map[string]formCase{
		jobForms(), deployForms(), runForms(), agentForms(), dedicationForms(), volumeForms(), clusterForms(),
		secretForms(), accessForms(), webhookForms(),
	} {
		maps.Copy(all, cases)
	}
	return all
}

var (
	withReason = map[string]string{"reason": awkward}
	anyhow     client.WriteOptions
)

const jobRoute = "/ui/jobs/{team}/{stage}/{name}"

// onJob returns the preparation of a form below the job's page.
func onJob(path string, steps ...func(*scene)) func(*scene) string {
	return func(s *scene) string {
		for _, step := range steps {
			step(s)
		}
		return "/ui/jobs/" + s.job + path
	}
}

func jobForms() map[string]formCase {
	idle, pause, redeploy := (*scene).deployIdle, (*scene).pause, (*scene).deployIdle
	scale := func(s *scene) { s.ok(s.ScaleJob(s.Ctx, s.job, 1, anyhow)) }
	resume := func(s *scene) { s.ok(s.ResumeJob(s.Ctx, s.job, anyhow)) }
	skipHealth := func(s *scene) { s.ok(s.SkipHealth(s.Ctx, s.job, time.Hour, anyhow)) }
	overrideAutoscaling := func(s *scene) {
		s.deploy(runningService + `, "autoscale": {"min": 1, "max": 4, "cpu": "70%"}`)
		s.ok(s.ScaleJob(s.Ctx, s.job, 2, anyhow))
	}
	several := func(name string, steps ...func(*scene)) func(*scene) string {
		return func(s *scene) string {
			onJob("", steps...)(s)
			return "/ui/jobs/do/" + name + "?job=" + s.job
		}
	}
	return map[string]formCase{
		jobRoute + "/do/scale": {prepare: onJob("/do/scale", idle), inputs: map[string]string{"instances": "2"},
			colleague: scale},
		jobRoute + "/do/pause":  {prepare: onJob("/do/pause", idle), inputs: withReason, colleague: pause},
		jobRoute + "/do/resume": {prepare: onJob("/do/resume", idle, pause), colleague: scale},
		jobRoute + "/do/bounce": {prepare: onJob("/do/bounce", (*scene).deployRunning), inputs: withReason,
			colleague: pause},
		jobRoute + "/do/rollback": {prepare: onJob("/do/rollback", idle, idle), inputs: withReason,
			colleague: redeploy},
		jobRoute + "/do/skip-health": {prepare: onJob("/do/skip-health", idle), colleague: skipHealth},
		jobRoute + "/do/heed-health": {prepare: onJob("/do/heed-health", idle, skipHealth), colleague: redeploy},
		jobRoute + "/do/resume-autoscaling": {prepare: onJob("/do/resume-autoscaling", overrideAutoscaling),
			colleague: func(s *scene) { s.ok(s.ScaleJob(s.Ctx, s.job, 3, anyhow)) }},
		jobRoute + "/do/remove": {prepare: onJob("/do/remove", idle), inputs: withReason, colleague: redeploy},
		editorRoute: {prepare: onJob("/edit", idle), colleague: redeploy,
			inputs: map[string]string{"spec": "{" + idleService + "}", "message": awkward}},
		"/ui/jobs/do/pause":  {prepare: several("pause", idle), inputs: withReason, colleague: redeploy},
		"/ui/jobs/do/resume": {prepare: several("resume", idle, pause), colleague: resume},
		"/ui/jobs/do/bounce": {prepare: several("bounce", (*scene).deployRunning), inputs: withReason,
			colleague: pause},
	}
}

func deployForms() map[string]formCase {
	const route = jobRoute + "/deploys/{number}/do/"
	pending := func(s *scene) { s.deploy(pendingService) }
	pause := func(s *scene) { s.ok(s.PauseDeploy(s.Ctx, s.job, 1, remark, anyhow)) }
	cancel := func(s *scene) { s.ok(s.CancelDeploy(s.Ctx, s.job, 1, remark, anyhow)) }
	canary := func(s *scene) {
		const steps = `, "instances": 3, "update": {"strategy": "canary",
			"steps": [{"instances": 1, "manual": true}, {"instances": 2, "manual": true}]}`
		s.AwaitDeployEnd(s.job, s.deploy(runningService+steps), api.DeploySucceeded)
		s.AwaitPhase(s.job, s.deploy(runningService+steps), api.PhasePromotion, 1)
	}
	return map[string]formCase{
		route + "pause":  {prepare: onJob("/deploys/1/do/pause", pending), inputs: withReason, colleague: cancel},
		route + "resume": {prepare: onJob("/deploys/1/do/resume", pending, pause), inputs: withReason, colleague: cancel},
		route + "cancel": {prepare: onJob("/deploys/1/do/cancel", pending), inputs: withReason, colleague: pause},
		route + "promote": {prepare: onJob("/deploys/2/do/promote", canary),
			colleague: func(s *scene) {
				s.ok(s.PromoteDeploy(s.Ctx, s.job, 2, false, anyhow))
				s.AwaitPhase(s.job, 2, api.PhasePromotion, 2)
			}},
		"/ui/deploy-groups/{group}/do/cancel": {inputs: withReason,
			prepare: func(s *scene) string {
				g, err := s.StartGroup(s.Ctx, &api.DeployGroupRequest{Specs: []api.Spec{*s.spec(pendingService)}}, anyhow)
				require.NoError(s, err)
				s.id = g.ID
				return "/ui/deploy-groups/" + g.ID + "/do/cancel"
			},
			colleague: func(s *scene) { s.ok(s.CancelGroup(s.Ctx, s.id, remark, anyhow)) }},
	}
}

func runForms() map[string]formCase {
	batch, workflow := func(s *scene) { s.deploy(pendingBatch) }, func(s *scene) { s.deploy(pendingWorkflow) }
	start := func(s *scene) {
		w, err := s.StartRuns(s.Ctx, s.job, []api.NewRun{{Group: "build"}}, anyhow)
		require.NoError(s, err)
		s.id = w.Runs[0]
	}
	cancel := func(s *scene) { s.ok(s.CancelRun(s.Ctx, s.job, s.id, anyhow)) }
	onRun := func(before, after string, steps ...func(*scene)) func(*scene) string {
		return func(s *scene) string { return onJob(before, steps...)(s) + s.id + after }
	}
	onTask := func(name string) formCase {
		return formCase{inputs: withReason,
			prepare: func(s *scene) string {
				s.deployRunning()
				live, _ := s.LiveTasks(s.job)
				s.id = live[0]
				return "/ui/tasks/" + s.id + "/do/" + name
			},
			colleague: func(s *scene) {
				s.ok(s.KillTask(s.Ctx, s.id, remark, anyhow))
				s.Await(s.job, "the task has ended", func() bool {
					t, err := s.Task(s.Ctx, s.id)
					return err == nil && t.EndedAt != nil
				})
			}}
	}
	return map[string]formCase{
		jobRoute + "/do/run": {prepare: onJob("/do/run", batch), colleague: batch,
			inputs: map[string]string{"parameter.text": awkward},
			effects: func(s *scene) int {
				runs, err := s.Runs(s.Ctx, s.job, client.RunFilter{})
				require.NoError(s, err)
				for _, r := range runs.Items {
					require.Equal(s, awkward, r.Parameters["text"])
				}
				return len(runs.Items)
			}},
		jobRoute + "/runs/{run}/do/cancel": {prepare: onRun("/runs/", "/do/cancel", batch, start), colleague: cancel},
		jobRoute + "/do/cancel-runs":       {prepare: onJob("/do/cancel-runs?group=build", batch, start), colleague: start},
		jobRoute + "/do/rerun": {prepare: onJob("/do/rerun?group=build", batch, start, cancel),
			colleague: func(s *scene) { start(s); cancel(s) }},
		jobRoute + "/do/again": {prepare: onRun("/do/again?run=", "", workflow, start, cancel), colleague: workflow},
		jobRoute + "/do/backfill": {prepare: onJob("/do/backfill", workflow), colleague: workflow,
			inputs: map[string]string{"from": "2026-01-01T00:00", "to": "2026-03-01T00:00"}},
		jobRoute + "/runs/{run}/tasks/{task}/do/succeed": {colleague: cancel,
			prepare: onRun("/runs/", "/tasks/load/do/succeed", workflow, start)},
		"/ui/tasks/{task}/do/restart": onTask("restart"),
		"/ui/tasks/{task}/do/kill":    onTask("kill"),
	}
}

func agentForms() map[string]formCase {
	const host = "127.0.0.2"
	agents := api.AgentsRequest{Agents: []string{host}}
	all := map[string]formCase{}
	for route, path := range map[string]func(name string) string{
		"/ui/agents/{agent}":           func(name string) string { return "/ui/agents/" + host + "/do/" + name },
		"/ui/agents/{agent:[^/=]+=.*}": func(name string) string { return "/ui/agents/rack=r1/do/" + name },
		"/ui/agents":                   func(name string) string { return "/ui/agents/do/" + name + "?agent=" + host },
	} {
		for _, name := range []string{"freeze", "drain", "decommission", "activate"} {
			c := formCase{inputs: withReason,
				prepare: func(s *scene) string {
					s.Cleanup(func() {
						s.ok(s.ActivateAgents(s.Ctx, api.AgentsRequest{Agents: []string{"rack=r1", host}}, anyhow))
						s.ok(s.ActivateAgents(s.Ctx, agents, anyhow)) // the first ends only one kind of hold
					})
					frozen := agents
					if strings.Contains(route, "=") { // a rack's form ends only the holds of the rack
						frozen = api.AgentsRequest{Agents: []string{"rack=r1"}}
					}
					if name == "activate" {
						s.ok(s.FreezeAgents(s.Ctx, frozen, anyhow))
					}
					return path(name)
				},
				colleague: func(s *scene) { s.ok(s.DecommissionAgents(s.Ctx, agents, anyhow)) }}
			if name == "activate" {
				c.inputs = nil
			}
			all[route+"/do/"+name] = c
		}
	}
	return all
}

func dedicationForms() map[string]formCase {
	const host, area = "127.0.0.2", "rack=r1"
	all := map[string]formCase{}
	for route, form := range map[string]struct{ selector, prefix, query string }{
		"/ui/agents/{agent}":           {host, "/ui/agents/" + host, ""},
		"/ui/agents/{agent:[^/=]+=.*}": {area, "/ui/agents/" + area, ""},
		"/ui/agents":                   {host, "/ui/agents", "?agent=" + host},
	} {
		agents := []string{form.selector}
		dedicateTo := func(jobs string) func(*scene) {
			return func(s *scene) {
				s.ok(s.DedicateAgents(s.Ctx, api.DedicateRequest{Agents: agents, Jobs: []string{jobs}}, anyhow))
			}
		}
		open := func(name string, steps ...func(*scene)) func(*scene) string {
			return func(s *scene) string {
				s.Cleanup(func() { s.ok(s.UndedicateAgents(s.Ctx, api.UndedicateRequest{Agents: agents}, anyhow)) })
				for _, step := range steps {
					step(s)
				}
				return form.prefix + "/do/" + name + form.query
			}
		}
		all[route+"/do/dedicate"] = formCase{prepare: open("dedicate"), colleague: dedicateTo("other/*/*"),
			inputs: map[string]string{"jobs": "ml/*/*", "reason": awkward}}
		all[route+"/do/undedicate"] = formCase{prepare: open("undedicate", dedicateTo("ml/*/*")),
			colleague: dedicateTo("other/*/*")}
	}
	return all
}

func volumeForms() map[string]formCase {
	onVolume := func(name string, steps ...func(*scene)) func(*scene) string {
		return func(s *scene) string {
			onJob("", steps...)(s)
			return "/ui/volumes/do/" + name + "?volume=" + s.id
		}
	}
	create := (*scene).createVolume
	abandon := func(s *scene) { s.ok(s.AbandonVolume(s.Ctx, s.id, s.job, anyhow)) }
	reattach := func(s *scene) { s.ok(s.ReattachVolume(s.Ctx, s.id, s.job, anyhow)) }
	remove := func(s *scene) { s.ok(s.RemoveVolume(s.Ctx, s.id, s.job, anyhow)) }
	stored := func(o *record.VolumeOpenings) func(*scene) { return func(s *scene) { s.storeVolume(o) } }
	unknownOpening := &record.VolumeOpenings{Unknown: &record.VolumeOpening{Deploy: 7, Digest: "ab"}}
	return map[string]formCase{
		"/ui/volumes/do/abandon":  {prepare: onVolume("abandon", create), colleague: abandon},
		"/ui/volumes/do/reattach": {prepare: onVolume("reattach", create, abandon), colleague: reattach},
		"/ui/volumes/do/remove":   {prepare: onVolume("remove", create, abandon), colleague: reattach},
		"/ui/volumes/do/accept": {prepare: onVolume("accept", stored(unknownOpening)),
			colleague: abandon},
		"/ui/volumes/do/choose": {prepare: onVolume("choose", create, abandon),
			inputs: map[string]string{"host": "HOST"}, colleague: reattach},
		"/ui/volumes/do/forget": {prepare: onVolume("forget", stored(nil), abandon), colleague: remove},
	}
}

func clusterForms() map[string]formCase {
	hold := func(reason string) func(*scene) {
		return func(s *scene) {
			s.ok(s.HoldWork(s.Ctx, api.HoldWorkRequest{Work: []api.Work{api.WorkDeploys}, Reason: reason}, anyhow))
		}
	}
	at := func(path string, steps ...func(*scene)) func(*scene) string {
		return func(s *scene) string {
			onJob("", steps...)(s)
			return s.fillIn(path)
		}
	}
	resumeLater := func(s *scene) { s.Cleanup(func() { s.ok(s.ResumeWork(s.Ctx, api.WorkDeploys, anyhow)) }) }
	quota := func(weight float64) func(*scene) {
		return func(s *scene) { s.ok(s.SetQuota(s.Ctx, s.Team, api.QuotaRequest{Weight: weight}, anyhow)) }
	}
	pool := func(slots int) func(*scene) {
		return func(s *scene) { s.ok(s.SetPool(s.Ctx, s.Team+"/db", api.PoolRequest{Slots: slots}, anyhow)) }
	}
	release := func(s *scene) {
		s.ok(s.ReleaseQuarantine(s.Ctx, api.ReleaseRequest{Kind: api.QuarantineJob, Name: s.job}, anyhow))
	}
	return map[string]formCase{
		"/ui/do/hold": {prepare: at("/ui/do/hold", resumeLater), colleague: hold(remark),
			inputs: map[string]string{"deploys": "yes", "reason": awkward}},
		"/ui/do/resume": {prepare: at("/ui/do/resume?work=deploys", resumeLater, hold("a release")),
			colleague: hold(remark)},
		"/ui/do/release": {colleague: release,
			prepare: at("/ui/do/release?kind=job&name=NAME/prod/app", (*scene).deployIdle, (*scene).quarantine)},
		"/ui/schedulers/do/step-down": {site: startSiteWithStandby, effects: (*scene).countNewEpochs,
			prepare:   at("/ui/schedulers/do/step-down", func(s *scene) { s.epoch = s.awaitLeader() }),
			colleague: func(s *scene) { s.ok(s.StepDown(s.Ctx)) }},
		"/ui/teams/do/quota": {prepare: at("/ui/teams/do/quota"), colleague: quota(2),
			inputs: map[string]string{"team": "NAME", "other": "cpus=4"}},
		"/ui/teams/{team}/do/quota": {prepare: at("/ui/teams/NAME/do/quota", quota(2)), colleague: quota(3),
			inputs: map[string]string{"other": "cpus=4"}},
		"/ui/teams/{team}/do/remove-quota": {prepare: at("/ui/teams/NAME/do/remove-quota", quota(2)),
			colleague: quota(3)},
		"/ui/pools/do/set": {prepare: at("/ui/pools/do/set"), colleague: pool(2),
			inputs: map[string]string{"name": "NAME/db", "slots": "5"}},
		"/ui/pools/do/remove": {prepare: at("/ui/pools/do/remove?pool=NAME/db", pool(1)), colleague: pool(2)},
		"/ui/repositories/{repository}/do/check": {effects: (*scene).countNewChecks,
			prepare: at("/ui/repositories/git/do/check", func(s *scene) {
				s.ok(s.CheckRepository(s.Ctx, "git"))
				s.countNewChecks()
			}),
			colleague: func(s *scene) {
				s.restart(func() { s.configureRepository(s.T, s.git.URL()+"/.git") })
				s.ok(s.CheckRepository(s.Ctx, "git"))
			}},
	}
}

func secretForms() map[string]formCase {
	store := func(name, value string) func(*scene) {
		return func(s *scene) {
			s.ok(s.SetSecret(s.Ctx, s.fillIn(name), api.SecretRequest{Fields: map[string]string{"key": value}}, anyhow))
		}
	}
	// hasAwkward counts the versions after the first ones, and checks the newest by storing it again.
	hasAwkward := func(name string, first int) func(*scene) int {
		return func(s *scene) int {
			secret, err := s.Secret(s.Ctx, s.fillIn(name))
			if err != nil || len(secret.Versions) == first {
				return 0
			}
			again, err := s.SetSecret(s.Ctx, secret.Name, api.SecretRequest{Fields: map[string]string{"key": awkward}},
				anyhow)
			require.NoError(s, err)
			require.False(s, again.Changed)
			return len(secret.Versions) - first
		}
	}
	all := map[string]formCase{"/ui/secrets/do/set": {
		prepare:   func(*scene) string { return "/ui/secrets/do/set" },
		inputs:    map[string]string{"secret": "NAME/db", "field": "key", "value": awkward},
		colleague: store("NAME/db", awkward), effects: hasAwkward("NAME/db", 0),
	}}
	for route, name := range map[string]string{
		"/ui/secrets/{team}/{secret}": "NAME/db", "/ui/secrets/{team}/{stage}/{secret}": "NAME/prod/db",
	} {
		prepare := func(action string) func(*scene) string {
			return func(s *scene) string {
				store(name, "first")(s)
				return s.fillIn("/ui/secrets/" + name + "/do/" + action)
			}
		}
		all[route+"/do/set"] = formCase{prepare: prepare("set"), inputs: map[string]string{"=key": awkward},
			colleague: store(name, awkward), effects: hasAwkward(name, 1)}
		all[route+"/do/remove"] = formCase{prepare: prepare("remove"), colleague: store(name, awkward)}
	}
	return all
}

func accessForms() map[string]formCase {
	grant := func(role string) func(*scene) {
		return func(s *scene) {
			s.ok(s.GrantJob(s.Ctx, s.job, api.JobGrantRequest{Team: s.Team, Role: role, Force: true}, anyhow))
		}
	}
	return map[string]formCase{
		"/ui/tokens/do/create": {prepare: func(*scene) string { return "/ui/tokens/do/create" },
			inputs: map[string]string{"description": awkward, "team": "NAME"}},
		"/ui/tokens/{token}/do/revoke": {
			prepare: func(s *scene) string {
				t, err := s.CreateToken(s.Ctx, api.TokenRequest{Team: s.Team, Role: "viewer", Description: remark}, anyhow)
				require.NoError(s, err)
				s.id = t.ID
				return "/ui/tokens/" + t.ID + "/do/revoke"
			},
			colleague: func(s *scene) { s.ok(s.RevokeToken(s.Ctx, s.id, anyhow)) }},
		"/ui/identity/do/grant": {prepare: func(*scene) string { return "/ui/identity/do/grant" },
			inputs:    map[string]string{"job": "NAME/prod/app", "team": "NAME", "force": "yes"},
			colleague: grant("deployer")},
		"/ui/identity/do/remove": {colleague: grant("deployer"),
			prepare: func(s *scene) string {
				grant("viewer")(s)
				return s.fillIn("/ui/identity/do/remove?job=NAME/prod/app&team=NAME")
			}},
	}
}

func webhookForms() map[string]formCase {
	const route = "/ui/webhooks/{webhook}/do/"
	request := func(s *scene, description string) api.WebhookRequest {
		consumer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { s.calls.Add(1) }))
		s.Cleanup(consumer.Close)
		return api.WebhookRequest{Team: s.Team, URL: consumer.URL, Types: []string{"run.failed"}, Description: description}
	}
	onWebhook := func(name string, steps ...func(*scene)) func(*scene) string {
		return func(s *scene) string {
			w, err := s.CreateWebhook(s.Ctx, request(s, "first"), anyhow)
			require.NoError(s, err)
			s.id = w.ID
			onJob("", steps...)(s)
			return "/ui/webhooks/" + w.ID + "/do/" + name
		}
	}
	change := func(s *scene) { s.ok(s.UpdateWebhook(s.Ctx, s.id, request(s, remark), anyhow)) }
	disable := func(s *scene) { s.ok(s.DisableWebhook(s.Ctx, s.id, remark, anyhow)) }
	return map[string]formCase{
		"/ui/webhooks/do/notify": {prepare: func(*scene) string { return "/ui/webhooks/do/notify" },
			inputs: map[string]string{"url": "http://127.0.0.1:9/a%20b?c=d&e", "format": "slack", "team": "NAME"}},
		route + "test": {prepare: onWebhook("test"), colleague: change,
			effects: func(s *scene) int { return int(s.calls.Load()) }},
		route + "redeliver": {prepare: onWebhook("redeliver", (*scene).storeDeadLetter), colleague: change},
		route + "disable":   {prepare: onWebhook("disable"), inputs: withReason, colleague: change},
		route + "enable":    {prepare: onWebhook("enable", disable), colleague: change},
		route + "remove":    {prepare: onWebhook("remove"), colleague: change},
	}
}

package core

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// auditor executes requests of a user, and reads their entries in the audit log.
type auditor struct {
	*world
	seen   map[string]bool // operations that were logged
	result Result
	err    *Error
}

func newAuditor(t *testing.T) *auditor {
	t.Helper()
	return &auditor{world: newLeaderWorld(t), seen: map[string]bool{}}
}

// trail executes a request, and returns its audit entries.
func (a *auditor) trail(op Op) []*record.Event {
	a.t.Helper()
	a.requests++
	ready := a.step(Request{ID: a.requests, Actor: "ann", IdempotencyKey: fmt.Sprintf("key-%d", a.requests),
		Digest: "d", KeyOwner: "t1", Op: op,
		By: By{Operation: "some-operation", Token: "t1", From: "10.0.0.7"}})
	var out []*record.Event
	for _, e := range ready.Events {
		if e.Type == "audit.write" {
			out = append(out, e)
		}
	}
	require.Len(a.t, ready.Replies, 1)
	a.result, a.err = ready.Replies[0].Result, ready.Replies[0].Err
	require.Equal(a.t, a.err == nil && a.result.Changed, len(out) == 1,
		"%T: one entry for what changed something, and none otherwise", op)
	return out
}

// audited executes a request that changes something, and returns its audit entry and what it changed.
func (a *auditor) audited(op Op) (e *record.Event, change string) {
	a.t.Helper()
	all := a.trail(op)
	require.Len(a.t, all, 1, "%T: %v", op, a.err)
	e = all[0]
	a.seen[reflect.TypeOf(op).Name()] = true
	require.Equal(a.t, "ann", e.Actor, "%T", op)
	require.Equal(a.t, a.now, e.At, "%T", op)
	require.Equal(a.t, "some-operation", e.Audit.Operation, "%T", op)
	require.Equal(a.t, "t1", e.Audit.Token, "%T", op)
	require.Equal(a.t, "10.0.0.7", e.Audit.From, "%T", op)
	require.Equal(a.t, fmt.Sprintf("key-%d", a.requests), e.Audit.Key, "%T", op)
	require.NotEqual(a.t, e.Job == "", e.Audit.Team == "", "%T: a job's, or a team's", op)
	for _, text := range [][]byte{e.Audit.Before, e.Audit.After} {
		require.True(a.t, len(text) == 0 || json.Valid(text), "%T: %s", op, text)
		require.NotContains(a.t, strings.ToLower(string(text)), "hush", "%T reveals a secret", op)
		require.Less(a.t, len(text), 10_000, "%T", op)
	}
	return e, string(e.Audit.Before) + " " + string(e.Audit.After)
}

func (a *auditor) put(text string) PutJob {
	op := PutJob{}
	op.Job = a.job([]byte(text))
	return op
}

const (
	auditedSite  = `{"job":"web/prod/site","kind":"service","instances":2,"env":{"PASSWORD":"hush"}}`
	auditedSite2 = `{"job":"web/prod/site","kind":"service","instances":2,"env":{"PASSWORD":"hush-hush"}}`
	auditedBuild = `{"job":"ci/prod/build","kind":"batch","parameters":{"key":{"type":"string","default":"hush"}}}`
)

// Every operation is logged with what it changed, and without secrets.
func TestAudit_LogsEveryOperation(t *testing.T) {
	t.Parallel()
	a := newAuditor(t)
	a.checkJobOps()
	a.checkDeployOps()
	a.checkWebhookOps()
	a.checkTokenOps()
	a.checkSecretOps()
	a.checkIdentityOps()
	a.checkWorkflowOps()
	a.checkVolumeOps()
	e, change := a.audited(StepDown{})
	require.Equal(t, "*", e.Audit.Team)
	require.NotEmpty(t, e.Object, "who leads")
	require.Equal(t, " ", change)

	a.step(Agents{Agents: []placement.Agent{{ID: "a1", Host: "host-a1", Active: true}}})
	e, _ = a.audited(HoldAgents{Hosts: []string{"host-a1"}, Drain: true, Reason: "new kernel"})
	require.Equal(t, "host-a1", e.Object)
	e, _ = a.audited(ReleaseAgents{Hosts: []string{"host-a1"}})
	require.Equal(t, "host-a1", e.Object)
	e, change = a.audited(DedicateAgents{Selectors: []string{"pool=ml"}, Jobs: []string{"ml/*/*"}})
	require.Equal(t, "pool=ml", e.Object)
	require.Contains(t, change, `"jobs":"ml/*/*"`)
	e, _ = a.audited(UndedicateAgents{Selectors: []string{"pool=ml"}})
	require.Equal(t, "pool=ml", e.Object)
	e, _ = a.audited(StopWork{Kinds: []api.Work{api.WorkDeploys, api.WorkCrons}, Reason: "migration"})
	require.Equal(t, "deploys crons", e.Object)
	cpus := int64(4000)
	e, change = a.audited(SetQuota{Team: "web", Other: &record.Allowance{Cpus: &cpus}})
	require.Equal(t, "web", e.Object)
	require.Equal(t, "web", e.Audit.Team)
	require.Equal(t, ` {"other":"4 CPUs","weight":1}`, change)
	_, change = a.audited(RemoveQuota{Team: "web"})
	require.Equal(t, `{"other":"4 CPUs","weight":1} `, change)
	e, _ = a.audited(ResumeWork{Kinds: []api.Work{api.WorkDeploys}})
	require.Equal(t, "deploys", e.Object)

	a.step(Request{ID: 1, Op: Quarantine{Owner: Owner{api.QuarantineRepository, "shop"}, Reason: "a test"}})
	e, change = a.audited(ReleaseQuarantine{Owner{api.QuarantineRepository, "shop"}})
	require.Equal(t, "repository shop", e.Object)
	require.Equal(t, ` {"quarantined":false}`, change)

	a.core.cfg.UserIDs = admit.IDRange{First: 70000, Last: 99999}
	e, _ = a.audited(SwitchUsers{Stages: []string{"web/prod"}})
	require.Equal(t, "web/prod", e.Object)

	for _, op := range operations(t) {
		switch op {
		case "PlanJobs": // changes nothing
		case "SaveDeliveries", "SaveRepository", "Quarantine", "UseTokens", "ReadSecrets", "StageInputs",
			"NoteSigningKey", "ReportAttention", "ReportRenewals", "ReportAPIURLs", "SetTrust", "Autoscale",
			"ReportSources", "SignOut",
			"ReportPreflight":
			// The scheduler's own.
			require.False(t, a.seen[op], op)
		case "Rebalance": // see TestRebalance_ByHand
		case "PermitExec": // see TestPermitExec
		default:
			require.True(t, a.seen[op], "the audit log tells nothing of %s: test it here", op)
		}
	}
}

// operations returns the names of all operations in the source.
func operations(t *testing.T) (names []string) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		require.NoError(t, err)
		for _, d := range parsed.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == "subject" {
				names = append(names, f.Recv.List[0].Type.(*ast.Ident).Name)
			}
		}
	}
	require.Greater(t, len(names), 20)
	return names
}

func (a *auditor) checkVolumeOps() {
	a.core.storage.add(&record.Volume{Id: "v1", Job: database, Name: "data", Size: gibi, Host: "h", State: volumeReady})
	const volume = `{"volume":"data of instance 0, 1GiB on h: `
	e, change := a.audited(AbandonVolume{ID: "v1"})
	require.Equal(a.t, []string{database, "v1"}, []string{e.Job, e.Object})
	require.Equal(a.t, volume+`ready"} `+volume+`abandoned"}`, change)
	a.core.storage.add(&record.Volume{Id: "v2", Job: database, Name: "data", State: volumeReady, Abandoned: true,
		Orphaned: "abandoned"})
	a.audited(ReattachVolume{ID: "v2"})
	a.core.storage.add(&record.Volume{Id: "v3", Job: database, Instance: 1, Name: "data", State: volumeReady,
		Openings: &record.VolumeOpenings{Unknown: &record.VolumeOpening{Digest: "d", Deploy: 7}}})
	_, change = a.audited(AcceptVolume{ID: "v3"})
	require.Regexp(a.t, `opened by the unknown deploy 7"} .*: [a-z]+"}$`, change)
	_, change = a.audited(ExecVolume{ID: "v2", Command: []string{"rm", "a b"}, Reason: "repair",
		Job: a.put(`{"job":"` + database + `","kind":"batch","user":"db","volumes":[` + dataVolume + `]}`).Job})
	require.Equal(a.t, `{} {"command":"rm 'a b'","reason":"repair","user":"db"}`, change)
	_, change = a.audited(RemoveVolume{ID: "v1"})
	require.Equal(a.t, volume+`abandoned"} `+volume+`removing"}`, change)
}

func (a *auditor) checkJobOps() {
	t := a.t
	e, change := a.audited(a.put(auditedSite))
	require.Equal(t, "web/prod/site", e.Job)
	require.Regexp(t, `^ \{"deploy":1,"digest":"[0-9a-f]{64}","in_progress":1,"instances":2,"step":1\}$`, change,
		"it did not exist")
	require.Empty(t, a.trail(a.put(auditedSite)), "nothing was changed")
	require.Empty(t, a.trail(ScaleJob{Job: "web/prod/none", Instances: 3}), "it was refused")
	_, change = a.audited(ScaleJob{Job: "web/prod/site", Instances: 3})
	require.Equal(t, `{"instances":2} {"instances":3}`, change)
	_, change = a.audited(ScaleJob{Job: "web/prod/site", Instances: 0, Until: a.now + 60_000})
	require.Equal(t, `{"instances":3} {"instances":0,"scale_until":"2026-11-21T01:31:00.000Z"}`, change)
	_, change = a.audited(SkipHealth{Job: "web/prod/site", Until: a.now + 60_000})
	require.Equal(t, `{"skip_health":false} {"skip_health":true,"skip_health_until":"2026-11-21T01:31:00.000Z"}`,
		change)
	_, change = a.audited(PauseJob{Job: "web/prod/site", Reason: "night"})
	require.Equal(t, `{"pause_reason":"","paused":false} {"pause_reason":"night","paused":true}`, change)
	_, change = a.audited(ResumeJob{Job: "web/prod/site"})
	require.Equal(t, `{"pause_reason":"night","paused":true} {"pause_reason":"","paused":false}`, change)
	_, change = a.audited(PauseJob{Job: "web/prod/site", Reason: strings.Repeat("é", 200_000)})
	require.Less(t, len(change), 2000, "long texts are cut")
	require.Contains(t, change, "é…")
	a.audited(ResumeJob{Job: "web/prod/site"})
	_, change = a.audited(RemoveJob{Job: "web/prod/site"})
	require.Contains(t, change, `"removing":true`)

	a.audited(a.put(`{"job":"web/prod/auto","kind":"service","autoscale":{"max":2,"cpu":"50%"}}`))
	a.audited(ScaleJob{Job: "web/prod/auto", Instances: 0})
	_, change = a.audited(ResumeAutoscaling{Job: "web/prod/auto"})
	require.Contains(t, change, `{"scale_until":"2026-11-21T02:30:00.000Z"}`)

	a.audited(a.put(auditedBuild))
	_, change = a.audited(StartRuns{
		Job: "ci/prod/build", Runs: []NewRun{{}, {Parameters: map[string]string{"key": "hush"}}, {}},
	})
	require.Regexp(t, `^ \{"first":".+","last":".+","runs":3\}$`, change, "one for all")
	run := a.result.Runs[0]
	e, change = a.audited(CancelRun{Job: "ci/prod/build", Run: run})
	require.Equal(t, run, e.Run)
	require.Equal(t,
		`{"cancelled":false,"reason":"","state":"active"} {"cancelled":true,"reason":"cancelled by ann","state":"cancelled"}`, change)
	a.audited(StartRuns{Job: "ci/prod/build", Runs: []NewRun{{Group: "nightly"}, {Group: "nightly"}}})
	_, change = a.audited(CancelRuns{Job: "ci/prod/build", Group: "nightly", Reason: "superseded"})
	require.Equal(t, `{} {"cancelled_runs":2,"group":"nightly","reason":"superseded"}`, change)
	a.audited(StartRuns{Job: "ci/prod/build", Runs: []NewRun{{}}})
	task := a.core.runs.findRun("ci/prod/build", a.result.Runs[0]).task.rec.Id
	e, change = a.audited(KillTask{Task: task, Reason: "stuck"})
	require.Equal(t, task, e.Task)
	require.Equal(t, "ci/prod/build", e.Job)
	require.Equal(t, `{"state":"pending","stop_reason":""} {"state":"killed","stop_reason":"killed by ann: stuck"}`,
		change)
	require.Empty(t, a.trail(KillTask{Task: task}), "it is over")
}

func (a *auditor) checkDeployOps() {
	t := a.t
	site := func(spec string) PutJob { return a.put(strings.Replace(spec, "/site", "/shop", 1)) }
	a.audited(site(auditedSite))
	a.do("offer a1 cpus=40 mem=81920 ports=31000-31099")
	a.do("serve web/prod/shop")
	a.do("settle web/prod/shop")
	_, change := a.audited(site(auditedSite2))
	require.Regexp(t,
		`^\{"deploy":1,"digest":"[0-9a-f]+"\} \{"deploy":2,"digest":"[0-9a-f]+","in_progress":2,"step":1\}$`, change)
	_, change = a.audited(SteerDeploy{Job: "web/prod/shop", Action: SteerPause, Reason: "look"})
	require.Equal(t, `{"deploy_paused":false} {"deploy_paused":true}`, change)
	a.now += 2000
	_, change = a.audited(SteerDeploy{Job: "web/prod/shop", Action: SteerPulse})
	require.Equal(t, `{} {"pulse_at":"`+a.ago(0)+`"}`, change)
	_, change = a.audited(SteerDeploy{Job: "web/prod/shop", Action: SteerCancel})
	require.Contains(t, change, `"returning":true`)
	a.do("settle web/prod/shop")
	_, change = a.audited(Bounce{Job: "web/prod/shop"})
	require.Contains(t, change, `"in_progress":3`)
	a.do("settle web/prod/shop")
	a.audited(site(strings.Replace(auditedSite, "hush", "hush3", 1)))
	a.do("settle web/prod/shop")
	_, change = a.audited(RollBack{Job: "web/prod/shop"})
	require.Regexp(t, `^\{"deploy":4,`, change)
	a.do("settle web/prod/shop")
	e, change := a.audited(RestartInstance{Job: "web/prod/shop", Instance: 1})
	require.NotEmpty(t, e.Task)
	require.Equal(t, `{"replace":false} {"replace":true,"restarted_instance":1}`, change)

	group := PutGroup{}
	for _, team := range []string{"web", "web", "ci"} {
		job := a.job(
			[]byte(strings.ReplaceAll(auditedSite, "web/prod/site", fmt.Sprintf("%s/prod/g%d", team, len(group.Jobs)))))
		group.Jobs = append(group.Jobs, job)
	}
	e, change = a.audited(group)
	require.Equal(t, "*", e.Audit.Team, "it is of two teams")
	require.Equal(t, ` {"jobs":"web/prod/g0 web/prod/g1 ci/prod/g2","state":"in_progress"}`, change)
	_, change = a.audited(CancelGroup{ID: e.Object, Reason: "no"})
	require.Contains(t, change, `"reason":"cancelled by ann: no"`)
	group.Jobs = group.Jobs[1:2]
	group.Supersede = true
	e, _ = a.audited(group)
	require.Equal(t, "web", e.Audit.Team)
}

func (a *auditor) checkWebhookOps() {
	t := a.t
	e, change := a.audited(CreateWebhook{
		&record.Webhook{
			Team:    "web",
			Url:     "https://user:hush@example.com/hush?key=hush#hush",
			Secrets: []*record.WebhookSecret{{Key: "whsec_hush"}},
		},
	})
	require.Equal(t, "web", e.Audit.Team)
	require.Regexp(t, `"url":"https://example.com/… \(sha256 [0-9a-f]{8}\)"`, change)
	id := e.Object
	require.NotEmpty(t, id)
	require.Empty(t, a.trail(EnableWebhook{ID: id}), "it is")
	_, change = a.audited(UpdateWebhook{ID: id, Job: "web/prod/*", URL: "https://user:hush@example.com/hush2"})
	require.Regexp(t,
		`^\{"job":"","url":"https://example.com/… \(sha256 .{8}\)"\} \{"job":"web/prod/\*","url":"https://example.com/… \(sha256 .{8}\)"\}$`, change, "that the URL is another can be seen")
	a.now += 1000
	_, change = a.audited(RotateSecret{ID: id, Secret: "whsec_hush2", Keep: 60_000})
	require.Equal(t,
		`{"secret_made_at":"2026-11-21T01:30:00.000Z","secrets":1} {"secret_made_at":"2026-11-21T01:30:01.000Z","secrets":2}`,
		strings.NewReplacer(a.ago(1000), "2026-11-21T01:30:00.000Z", a.ago(0),
			"2026-11-21T01:30:01.000Z").Replace(change))
	dead := &record.DeadLetter{Webhook: id, At: &record.Position{Incarnation: "abcd", Index: 3}}
	a.step(Request{
		Op: SaveDeliveries{
			Webhooks: []DeliveryProgress{
				{ID: id, Revision: a.core.webhooks.byID[id].rec.Revision, Dead: []*record.DeadLetter{dead}},
			},
		},
	})
	_, change = a.audited(Redeliver{ID: id})
	require.Equal(t, `{} {"to_redeliver":1}`, change)
	_, change = a.audited(DropDeadLetters{ID: id})
	require.Equal(t, `{"dead_letters":1} {"dead_letters":0}`, change)
	_, change = a.audited(DisableWebhook{ID: id, Reason: "night"})
	require.Equal(t, `{"disabled":false,"reason":""} {"disabled":true,"reason":"night"}`, change)
	a.audited(EnableWebhook{ID: id})
	e, change = a.audited(RemoveWebhook{ID: id})
	require.Equal(t, "web", e.Audit.Team)
	require.Regexp(t, `^\{.*"job":"web/prod/\*".*\} $`, change, "it is gone")
}

// ago returns a time as the audit log has it.
func (a *auditor) ago(ms int64) string { return formatTime(a.now - ms) }

func (a *auditor) checkTokenOps() {
	t := a.t
	made := newToken("a")
	made.Hash = []byte("hush")
	e, _ := a.audited(InitToken{made})
	require.Equal(t, "*", e.Audit.Team)
	require.Equal(t, "a", e.Object)
	made = newToken("b")
	made.Hash, made.Team, made.Role, made.Description = []byte("hush"), "web", "deployer", "CI"
	e, change := a.audited(CreateToken{made})
	require.Equal(t, "web", e.Audit.Team)
	require.Equal(t, ` {"description":"CI","role":"deployer","team":"web"}`, change)
	_, change = a.audited(RevokeToken{"b"})
	require.Equal(t, `{"revoked_at":""} {"revoked_at":"`+a.ago(0)+`"}`, change)
	require.Empty(t, a.trail(RevokeToken{"b"}), "it was before")
}

func (a *auditor) checkSecretOps() {
	t := a.t
	sealed := func(fields ...string) map[string]*record.Sealed {
		all := map[string]*record.Sealed{}
		for _, f := range fields {
			all[f] = &record.Sealed{Key: "k1", Value: []byte("hush")}
		}
		return all
	}
	e, change := a.audited(SetSecret{Name: "web/prod/database", Set: sealed("password", "user")})
	require.Equal(t, "web/prod/database", e.Object)
	require.Equal(t, "web", e.Audit.Team)
	require.Equal(t, ` {"fields":"password, user","version":1}`, change)
	_, change = a.audited(SetSecret{
		Name: "web/prod/database", After: 1, Set: sealed("password"), Unset: []string{"user"},
	})
	require.Equal(t, `{"fields":"password, user","version":1} {"fields":"password","version":2}`, change)
	e, change = a.audited(ResealSecrets{
		Sealed: map[string]*record.Sealed{record.SealedKey("web/prod/database", "password", 2): {Key: "k2"}},
	})
	require.Equal(t, "*", e.Audit.Team)
	require.Equal(t, ` {"resealed":1}`, change)
	e, _ = a.audited(RemoveSecret{Name: "web/prod/database"})
	require.Equal(t, "web", e.Audit.Team)
}

func (a *auditor) checkIdentityOps() {
	t, private := a.t, &record.Sealed{Key: "k1", Value: []byte("hush")}
	a.audited(CreateSigningKey{ID: "a", Private: private})
	require.Empty(t, a.trail(CreateSigningKey{ID: "b", Private: private, OnlyIfFirst: true}))
	a.audited(CreateSigningKey{ID: "b", Private: private})
	_, change := a.audited(ActivateSigningKey{ID: "b"})
	require.Equal(t, `{"active":"a"} {"active":"b"}`, change)
	_, change = a.audited(RemoveSigningKey{ID: "a"})
	require.Equal(t, `{"keys":"a,b"} {"keys":"b"}`, change)
	e, change := a.audited(GrantJob{Job: "ci/prod/engine", Team: "web", Role: "viewer"})
	require.Equal(t, `ci/prod/engine web {"role":"viewer","team":"web"}`, e.Object+" "+e.Audit.Team+change)
	_, change = a.audited(RemoveJobGrant{Job: "ci/prod/engine", Team: "web"})
	require.Equal(t, `{"role":"viewer","team":"web"} `, change)
}

func (a *auditor) checkWorkflowOps() {
	t := a.t
	e, change := a.audited(SetPool{Name: "web/database", Slots: 2})
	require.Equal(t, "web/database", e.Object)
	require.Equal(t, "web", e.Audit.Team)
	require.Equal(t, ` {"slots":2}`, change)
	_, change = a.audited(RemovePool{Name: "web/database"})
	require.Equal(t, `{"slots":2} `, change)
	a.audited(a.put(
		`{"job":"web/prod/nightly","kind":"workflow","schedule":{"cron":"@daily"},"tasks":{"one":{"command":"x"}}}`))
	_, change = a.audited(Backfill{Job: "web/prod/nightly", From: a.day("2026-11-18"), To: a.day("2026-11-20")})
	require.Contains(t, change, `"started_runs":2`)
	e, change = a.audited(MarkTask{Job: "web/prod/nightly", Run: a.result.Runs[0], Task: "one"})
	require.Equal(t, a.result.Runs[0], e.Run)
	require.Contains(t, change, `"succeeded":"one"`)
}

// A request that is repeated with its idempotency key is executed and logged once.
func TestAudit_LogsRetriedRequestOnce(t *testing.T) {
	t.Parallel()
	a := newAuditor(t)
	r := Request{
		ID:             1,
		Actor:          "ann",
		IdempotencyKey: "k",
		Digest:         "d",
		Op:             CreateToken{newToken("a")},
		By:             By{Operation: "create-token"},
	}
	require.Len(t, a.step(r).Events, 1)
	require.Empty(t, a.step(r).Events)
}

// The scheduler's own requests are not logged.
func TestAudit_LogsOnlyUserRequests(t *testing.T) {
	t.Parallel()
	a := newAuditor(t)
	require.Empty(t, a.step(Request{ID: 1, Op: CreateToken{newToken("a")}}).Events)
}

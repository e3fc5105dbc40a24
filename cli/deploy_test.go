package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "jobs.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

const oneJob = `job: web/hello
kind: service
command: ./hello
resources: {cpus: 0.1, memory: 16MiB}
stages: {devel: {}, prod: {}}
`

const threeJobs = `kind: service
command: ./hello
resources: {cpus: 0.1, memory: 16MiB}
jobs: [{job: web/devel/a}, {job: web/devel/b}, {job: web/devel/c}]
`

const helloPath = "/v1/jobs/web/devel/hello"

// endedDeploy returns a deploy of hello that ended in the given state.
func endedDeploy(state api.DeployState, reason string) *api.Deploy {
	now := time.Now()
	return &api.Deploy{Job: "web/devel/hello", Number: 4, From: 3, Kind: api.DeployOfSpec, State: state, Reason: reason,
		CreatedAt: now, EndedAt: &now,
		Instances: 2, Updated: 2}
}

func activeDeploy() *api.Deploy {
	d := endedDeploy(api.DeployInProgress, "")
	d.EndedAt, d.Rollout = nil, &api.Rollout{
		Phase: api.PhaseMoving, Strategy: api.StrategyRolling, Step: 1, Steps: 2, Target: 1, Back: 3,
	}
	return d
}

// TestDeploy_ExitStatuses checks that each outcome of a deploy has its own exit status.
func TestDeploy_ExitStatuses(t *testing.T) {
	t.Parallel()
	for state, want := range map[api.DeployState]int{api.DeploySucceeded: 0, api.DeployFailed: 10,
		api.DeployRolledBack: 11,
		api.DeployCancelled:  12, api.DeploySuperseded: 13} {
		instance := 1
		ended := time.Now()
		r := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/deploys":  api.WrittenDeploy{Deploy: *activeDeploy(), Changed: true},
			"GET " + helloPath + "/deploys/4": activeDeploy(),
			"GET " + helloPath + "/deploys/4/events": []*api.Deploy{
				activeDeploy(), endedDeploy(state, "instance 1 failed 3 times"),
			},
			"GET " + helloPath +
				"/tasks": api.Page[api.Task]{Items: []api.Task{{ID: "t-1", Job: "web/devel/hello", Deploy: 4,
				Instance: &instance,
				State:    "failed", Message: "exited with status 3", Host: "a1", EndedAt: &ended}}},
			"GET /v1/tasks/t-1/log": `{"line":"cannot open database"}` + "\n" + `{"line":"bye\u001b[2J\r"}` + "\n",
		})
		code, out, errs := r.run("deploy", file(t, oneJob), "--stage", "devel", "-m", "build 41", "--author", "jenkins",
			"--link", "build=https://ci/41",
			"--replace", "--resume", "--idempotency-key", "build-41")
		require.Equal(t, want, code, "%s: %s%s", state, out, errs)
		require.Contains(t, r.lastWrite(), "POST /v1/jobs/web/devel/hello/deploys ")
		require.Contains(t, r.lastWrite(),
			`"author":"jenkins","message":"build 41","links":{"build":"https://ci/41"},"variables":{},"replace":true,"resume":true`)
		require.Equal(t, []string{"build-41"}, r.keys)
		require.Contains(t, out, "deploy 4 of web/devel/hello: rolling, 2 instances")
		if state == api.DeploySucceeded {
			require.Contains(t, out, "Deploy 4 of web/devel/hello succeeded: 2 of 2 instances ready")
			continue
		}
		require.Contains(t, errs, outcomeText(state)+": instance 1 failed 3 times")
		require.Contains(t, errs, "`perigee explain web/devel/hello` shows the current state")
		if state == api.DeployFailed || state == api.DeployRolledBack {
			require.Contains(t, errs, "task t-1 of web/devel/hello/1 on a1 failed: exited with status 3; "+
				"its last lines in logs/stderr:\n    cannot open database\n    bye\n")
			require.Contains(t, r.requests, "GET /v1/tasks/t-1/log?lines=10&stream=stderr")
		}
	}
}

// TestDeploy_PausedOnFailure checks that the command does not wait for a deploy that failed and is paused,
// whether alone or in a group.
func TestDeploy_PausedOnFailure(t *testing.T) {
	t.Parallel()
	stands := activeDeploy()
	stands.Rollout.Paused, stands.Rollout.Pause, stands.Rollout.Failed = true, "it failed: instance 1 failed once",
		"instance 1 failed once"
	group := api.DeployGroup{
		ID:      "g-1",
		State:   api.DeployInProgress,
		Members: []api.DeployGroupEntry{{Job: "web/devel/hello", Deploy: 4, State: api.DeployInProgress}},
	}
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys":         api.WrittenDeploy{Deploy: *activeDeploy(), Changed: true},
		"GET " + helloPath + "/deploys/4":        activeDeploy(),
		"GET " + helloPath + "/deploys/4/events": []*api.Deploy{activeDeploy(), stands},
		"GET " + helloPath + "/tasks":            api.Page[api.Task]{},
		"GET /v1/deploy-groups/g-1":              group,
	})
	for _, args := range [][]string{
		{"deploy", file(t, oneJob), "--stage", "devel"}, {"deploy", "show", "web/devel/hello", "4", "--watch"},
		{"deploy-group", "show", "g-1", "--watch"},
	} {
		code, out, errs := r.run(args...)
		require.Equal(t, 14, code, "%v: %s%s", args, out, errs)
		require.Contains(t, errs,
			"error: deploy 4 of web/devel/hello has failed, and is paused: instance 1 failed once\n")
		require.Contains(t, errs, "`perigee resume web/devel/hello --deploy` continues it, "+
			"`perigee cancel web/devel/hello` rolls back to deploy 3")
	}
}

func outcomeText(s api.DeployState) string {
	return "deploy 4 of web/devel/hello " + outcomePhrase(string(s))
}

// TestDeploy_TimesOut checks that the message says what the deploy waits for, that it continues, and how
// to follow it.
func TestDeploy_TimesOut(t *testing.T) { bubble.Run(t, testDeploy_TimesOut) }
func testDeploy_TimesOut(t *testing.T) {
	waits := activeDeploy()
	waits.Rollout.Waits = "instance 0 is running and not ready yet: its health check fails: 503 Service Unavailable"
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys":         api.WrittenDeploy{Deploy: *activeDeploy(), Changed: true},
		"GET " + helloPath + "/deploys/4/events": []*api.Deploy{waits}, // the stream breaks off again and again
	})
	code, out, errs := r.run("deploy", file(t, oneJob), "--stage", "devel", "--timeout", "300ms")
	require.Equal(t, exit.TimedOut, code)
	require.Contains(t, out, "waiting: "+waits.Rollout.Waits)
	require.Contains(t, errs, "deploy 4 of web/devel/hello is still in progress after 300ms, and continues")
	require.Contains(t, errs, "perigee deploy show web/devel/hello 4 --watch")
}

// TestDeploy_Interrupted checks the message and exit status after Ctrl-C.
func TestDeploy_Interrupted(t *testing.T) {
	t.Parallel()
	until := make(chan struct{})
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys":         api.WrittenDeploy{Deploy: *activeDeploy(), Changed: true},
		"GET " + helloPath + "/deploys/4/events": pausingStream{first: []*api.Deploy{activeDeploy()}, until: until},
	})
	t.Cleanup(func() { close(until) }) // before closing the server, which waits for its handlers
	ctx, cancel := context.WithCancel(t.Context())
	out := &triggerWriter{fragment: "batch 1", then: cancel}
	var errs bytes.Buffer
	code := Run(ctx, []string{"deploy", file(t, oneJob), "--stage", "devel"},
		Streams{In: strings.NewReader(""), Out: out, Err: &errs, Environ: []string{"PERIGEE_API=" + r.url}})
	require.Equal(t, exit.Interrupted, code)
	require.Equal(t,
		"\ndeploy 4 of web/devel/hello continues: `perigee deploy show web/devel/hello 4 --watch` follows "+
			"it, `perigee cancel web/devel/hello` ends it\n", errs.String())
}

// triggerWriter calls then when part is written.
type triggerWriter struct {
	fragment string
	then     func()
}

func (n *triggerWriter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(n.fragment)) {
		n.then()
	}
	return len(b), nil
}

// TestDeploy_Detached checks the output of commands that do not wait.
func TestDeploy_Detached(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys": api.WrittenDeploy{
			Deploy: *activeDeploy(), Changed: true, Warnings: []string{"it fits nowhere"},
		},
	})
	for _, flag := range []string{"--detach", "--wait=false"} {
		code, out, errs := r.run("deploy", file(t, oneJob), "--stage", "devel", flag)
		require.Zero(t, code, errs)
		require.Equal(t,
			"Deploy 4 of web/devel/hello has started: `perigee deploy show web/devel/hello 4 --watch` follows it.\n",
			out)
		require.Equal(t, "warning: it fits nowhere\n", errs)
	}
	code, out, _ := r.run("deploy", file(t, oneJob), "--stage", "devel", "-d", "-o", "json")
	require.Zero(t, code)
	var w api.WrittenDeploy
	require.NoError(t, json.Unmarshal([]byte(out), &w))
	require.EqualValues(t, 4, w.Number)

	r = newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys": api.WrittenDeploy{Deploy: *endedDeploy(api.DeploySucceeded, "")},
	})
	code, out, _ = r.run("deploy", file(t, oneJob), "--stage", "devel")
	require.Zero(t, code)
	require.Equal(t, "Nothing to change: web/devel/hello already has this spec, from deploy 4.\n", out)
}

// TestDeploy_Rejected checks invalid command lines, and deploys that conflict with the state of the job.
func TestDeploy_Rejected(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys": &api.Problem{
			Status: 409, Detail: "a deploy is in progress", Deploy: activeDeploy(),
		},
	})
	one, three := file(t, oneJob), file(t, threeJobs)
	for _, c := range []struct {
		args     []string
		code     int
		wantText string
	}{
		{[]string{"deploy", one, "--stage", "prod"}, exit.Usage, "Deploy web/prod/hello?\n"},
		{[]string{"deploy", one, "--stage", "none"}, exit.Invalid, "none"},
		{[]string{"deploy", one, "--stage", "devel", "--link", "build"}, exit.Usage, "NAME=URL"},
		{[]string{"deploy", one, "--stage", "devel", "--link", "a=http://x", "--link", "a=http://y"},
			exit.Usage, "twice"},
		{[]string{"deploy", one, "--stage", "devel", "--wait", "--detach"}, exit.Usage, "detach"},
		{[]string{"deploy", one, "--stage", "devel", "--detach", "--timeout", "1m"}, exit.Usage, "timeout"},
		{[]string{"deploy", three, "--resume"}, exit.Usage, "--only"},
		{[]string{"deploy", three, "--only", "d"}, exit.Usage, "it has web/devel/a, web/devel/b, web/devel/c"},
		{[]string{"deploy", one, "--stage", "devel"}, exit.Conflict,
			"`perigee deploy show web/devel/hello 4 --watch` follows it, --replace ends it"},
		{[]string{"rollback", "web/devel/hello", "--to", "0"}, exit.Usage, "--to 0"},
		{[]string{"rollback", "web/devel/hello"}, exit.NotFound, "no /v1"},
		{[]string{"deploy", "show", "web/devel/hello", "x"}, exit.Usage, "not a deploy number"},
		{[]string{"promote", "web/devel/hello", "0"}, exit.Usage, "not a deploy number"},
		{[]string{"restart", "web/devel/hello"}, exit.Usage, "instances"},
		{[]string{"cancel", "web/devel/hello/0"}, exit.Usage, "perigee kill"},
		{[]string{"scale", "web/devel/hello", "3", "--for", "-1h"}, exit.Usage, "more than 0"},
		{[]string{"skip-health", "web/devel/hello"}, exit.Usage, "for"},
		{[]string{"pause", "web/devel/hello", "--deploy", "--for", "1h"}, exit.Usage, "for"},
		{[]string{"endpoint", "list", "web/devel/hello", "--exec", "true"}, exit.Usage, "--file"},
		{[]string{"endpoint", "list", "web/devel/hello", "--file", "x"}, exit.Usage, "haproxy-servers"},
	} {
		code, _, errs := r.run(c.args...)
		require.Equal(t, c.code, code, "%v: %s", c.args, errs)
		require.Contains(t, errs, c.wantText, c.args)
	}
	sent := strings.Join(r.requests, "\n")
	require.Equal(t, 1, strings.Count(sent, "POST "+helloPath+"/plan"))
	require.Equal(t, 2, strings.Count(sent, "POST"), "what is wrong is never sent")
}

// TestDeploy_SeveralJobs checks that --only selects a single job, and that otherwise all jobs in a file
// are deployed in order as a group.
func TestDeploy_SeveralJobs(t *testing.T) {
	t.Parallel()
	now := time.Now()
	g := api.DeployGroup{ID: "g-1", State: api.DeployInProgress, CreatedAt: now, Members: []api.DeployGroupEntry{
		{Job: "web/devel/a", Deploy: 4, State: api.DeploySucceeded},
		{Job: "web/devel/b", Deploy: 4, State: api.DeployInProgress}, {Job: "web/devel/c"}}}
	end := g
	end.State, end.Reason, end.EndedAt = api.DeployRolledBack, "deploy 4 of web/devel/b was rolled back", &now
	b := activeDeploy()
	b.Job = "web/devel/b"
	bEnd := endedDeploy(api.DeployRolledBack, "it failed")
	bEnd.Job = "web/devel/b"
	r := newFakeAPI(t, map[string]any{
		"POST /v1/deploy-groups":                    api.WrittenGroup{DeployGroup: g, Changed: true},
		"GET /v1/deploy-groups/g-1":                 end,
		"GET /v1/jobs/web/devel/a/deploys/4":        endedDeploy(api.DeploySucceeded, ""),
		"GET /v1/jobs/web/devel/b/deploys/4":        b,
		"GET /v1/jobs/web/devel/b/deploys/4/events": []*api.Deploy{b, bEnd},
		"POST /v1/jobs/web/devel/b/deploys":         api.WrittenDeploy{Deploy: *b, Changed: true},
	})
	path := file(t, threeJobs)
	code, out, errs := r.run("deploy", path, "-m", "all of it")
	require.Equal(t, exit.RolledBack, code, errs)
	require.Contains(t, out, "deploy 4 of web/devel/b was rolled back: it failed")
	require.Contains(t, errs, "group g-1 was rolled back: deploy 4 of web/devel/b was rolled back")
	sent := r.lastWrite()
	require.Contains(t, sent, "POST /v1/deploy-groups ")
	require.Contains(t, sent, `"message":"all of it"`)
	a, c := strings.Index(sent, "web/devel/a"), strings.Index(sent, "web/devel/c")
	require.True(t, 0 < a && a < strings.Index(sent, "web/devel/b") && strings.Index(sent, "web/devel/b") < c, sent)

	code, out, errs = r.run("deploy", path, "--only", "b", "--detach")
	require.Zero(t, code, errs)
	require.Contains(t, out, "Deploy 4 of web/devel/b has started")
	require.Contains(t, r.lastWrite(), "POST /v1/jobs/web/devel/b/deploys")
}

// TestDeploy_SeveralNewJobs checks that the outcome of a group is reported even though its rollback
// removes the jobs that it created.
func TestDeploy_SeveralNewJobs(t *testing.T) {
	t.Parallel()
	now := time.Now()
	g := api.DeployGroup{ID: "g-1", State: api.DeployInProgress, CreatedAt: now, Members: []api.DeployGroupEntry{
		{Job: "web/devel/a", Deploy: 1, State: api.DeployInProgress}, {Job: "web/devel/b"}, {Job: "web/devel/c"}}}
	end := g
	end.State, end.Reason, end.EndedAt = api.DeployRolledBack, "deploy 1 of web/devel/a failed: exited with status 127",
		&now
	responses := map[string]any{
		"POST /v1/deploy-groups": api.WrittenGroup{DeployGroup: g, Changed: true}, "GET /v1/deploy-groups/g-1": end,
	}
	for _, gone := range []string{"before its deploy is asked for", "before that is followed"} {
		r := newFakeAPI(t, responses)
		code, _, errs := r.run("deploy", file(t, threeJobs))
		require.Equal(t, exit.RolledBack, code, "%s: %s", gone, errs)
		require.Contains(t, errs, "group g-1 was rolled back: deploy 1 of web/devel/a failed: exited with status 127",
			gone)
		responses["GET /v1/jobs/web/devel/a/deploys/1"] = activeDeploy()
	}
}

func TestRollback_NamesItsTarget(t *testing.T) {
	t.Parallel()
	code, _, errs := newFakeAPI(t, map[string]any{
		"GET " + helloPath:                api.Job{Job: "web/devel/hello", Deploy: 4, RollbackTo: 2},
		"GET " + helloPath + "/deploys/2": api.Deploy{Number: 2, State: api.DeploySucceeded, Message: "build 41"},
	}).run("rollback", "web/devel/hello")
	require.Equal(t, exit.Usage, code)
	require.Regexp(t, `back from deploy 4 to deploy 2 \(build 41, succeeded .*\)\?\n.*nothing was changed`, errs)
}

func TestBounce_DoesNotNameTheStrategy(t *testing.T) {
	t.Parallel()
	d := &api.Deploy{Job: "web/devel/hello", Number: 4, From: 3, Kind: api.DeployOfBounce, Instances: 2,
		Rollout: &api.Rollout{Strategy: "rolling", Steps: 1}}
	require.Equal(t, "deploy 4 of web/devel/hello (a bounce): 2 instances", new(deployLog).startLine(d))
}

// TestDeploys_Lists checks the table with and without the additional columns of --wide.
func TestDeploys_Lists(t *testing.T) {
	t.Parallel()
	d := endedDeploy(api.DeployRolledBack, "instance 1 failed")
	d.Kind, d.Of, d.Author, d.Message, d.Links, d.Digest = api.DeployOfRollback, 2, "jenkins", "build 41\nof main",
		map[string]string{"build": "https://ci/41"}, strings.Repeat("ab", 32)
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath + "/deploys":   api.Page[api.Deploy]{Items: []api.Deploy{*d}},
		"GET " + helloPath + "/deploys/4": largeDeploy(3, 1, 0, 1),
	})
	_, out, _ := r.run("deploy", "list", "web/devel/hello")
	require.Contains(t, out, "4       rolled back  rollback to 2  jenkins")
	require.Contains(t, out, "build 41 of main; instance 1 failed")
	require.NotContains(t, out, "https://ci/41")
	_, out, _ = r.run("deploy", "list", "web/devel/hello", "--wide")
	require.Contains(t, out, "abababababab")
	require.Contains(t, out, "build=https://ci/41")
	_, out, _ = r.run("deploy", "show", "web/devel/hello", "4")
	require.Regexp(t, `(?m)^0 +failing +t0 +9`, out)
	_, out, _ = r.run("__complete", "promote", "web/devel/hello", "")
	require.Contains(t, out, "4\trollback to 2, was rolled back, build 41 of main\n")
	_, out, _ = r.run("__complete", "rollback", "web/devel/hello", "--to", "")
	require.Contains(t, out, "4\trollback")
	_, out, _ = r.run("__complete", "deploy", file(t, oneJob), "--stage", "")
	require.Contains(t, out, "devel\nprod\n")
}

// TestDeploy_WarnsOnce checks that warnings are not repeated when the command does not wait for the deploy.
func TestDeploy_WarnsOnce(t *testing.T) {
	t.Parallel()
	paused := api.WrittenDeploy{Changed: true, Warnings: []string{"it is late"},
		Deploy: api.Deploy{
			Job:     "web/devel/hello",
			Number:  4,
			State:   api.DeployInProgress,
			Rollout: &api.Rollout{Held: api.HeldAtFirst},
		}}
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys": paused, "POST " + helloPath + "/rollback": paused,
	})
	for _, args := range [][]string{
		{"deploy", file(t, oneJob), "--stage", "devel"}, {"rollback", "web/devel/hello", "--yes", "--detach"},
	} {
		code, _, errs := r.run(args...)
		require.Zero(t, code, errs)
		require.Equal(t, "warning: it is late\n", errs)
	}
}

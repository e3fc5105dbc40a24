package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// TestPause_AndResume checks that the command line must say whether it means a job or its deploy, if both
// are possible.
func TestPause_AndResume(t *testing.T) {
	t.Parallel()
	still := activeDeploy()
	still.Rollout.Paused = true
	steered := api.WrittenDeploy{Deploy: *activeDeploy(), Changed: true}
	written := api.Written{Changed: true}
	for _, c := range []struct {
		name     string
		paused   bool
		deploy   *api.Deploy
		args     []string
		code     int
		sent     string // "" for no request
		wantText string
	}{
		{"no deploy", false, nil, []string{"pause"}, 0, "POST " + helloPath + "/pause", "its tasks are being stopped"},
		{"deploy over", false, endedDeploy(api.DeploySucceeded, ""), []string{"pause", "--reason", "lunch"}, 0,
			"POST " + helloPath + "/pause?reason=lunch", "its tasks"},
		{"for a time", false, nil, []string{"pause", "--for", "1h"}, 0,
			"POST " + helloPath + "/pause?for=1h0m0s", "in 1h:"},
		{"deploy in progress", false, activeDeploy(), []string{"pause"}, exit.Usage, "", "--tasks"},
		{"its deploy", false, activeDeploy(), []string{"pause", "--deploy"}, 0,
			"POST " + helloPath + "/deploys/current/pause", "Deploy 4 of web/devel/hello is paused"},
		{"its tasks", false, activeDeploy(), []string{"pause", "--tasks"}, 0,
			"POST " + helloPath + "/pause", "its tasks"},
		{"job paused", true, nil, []string{"resume"}, 0, "POST " + helloPath + "/resume", "is resumed"},
		{"job paused, deploy going on", true, activeDeploy(), []string{"resume"}, 0,
			"POST " + helloPath + "/resume", "is resumed"},
		{"deploy paused", false, still, []string{"resume"}, 0, "POST " + helloPath + "/deploys/current/resume",
			"continues"},
		{"both paused", true, still, []string{"resume"}, exit.Usage, "", "--deploy"},
		{"both paused, its tasks", true, still, []string{"resume", "--tasks"}, 0,
			"POST " + helloPath + "/resume", "is resumed"},
		{"both paused, its deploy", true, still, []string{"resume", "--deploy"}, 0,
			"POST " + helloPath + "/deploys/current/resume", "continues"},
	} {
		r := newFakeAPI(t, map[string]any{
			"GET " + helloPath: api.Job{
				Job:          "web/devel/hello",
				Kind:         api.KindService,
				Paused:       c.paused,
				LatestDeploy: c.deploy,
				Tasks:        api.Counts{Running: 2},
			},
			"POST " + helloPath + "/pause":                  written,
			"POST " + helloPath + "/resume":                 written,
			"POST " + helloPath + "/deploys/current/pause":  steered,
			"POST " + helloPath + "/deploys/current/resume": steered,
		})
		code, out, errs := r.run(append([]string{c.args[0], "web/devel/hello"}, c.args[1:]...)...)
		require.Equal(t, c.code, code, "%s: %s", c.name, errs)
		require.Contains(t, out+errs, c.wantText, c.name)
		sent, _, _ := strings.Cut(r.lastWrite()+" {", " {")
		require.Equal(t, c.sent, sent, c.name)
	}
}

// TestSteer checks the request and the output of each command.
func TestSteer(t *testing.T) {
	t.Parallel()
	until := time.Now().Add(10 * time.Minute)
	d := activeDeploy()
	d.Rollout.PulseUntil = &until
	steered := api.WrittenDeploy{Deploy: *d, Changed: true}
	undone := steered
	undone.State, undone.Rollout = api.DeployRollingBack, &api.Rollout{Phase: api.PhaseReturning, Back: 3}
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath: api.Job{Job: "web/devel/hello", LatestDeploy: d},
		"POST " + helloPath + "/deploys/current/promote":   steered,
		"POST " + helloPath + "/deploys/4/promote":         steered,
		"POST " + helloPath + "/deploys/current/cancel":    steered,
		"POST " + helloPath + "/deploys/current/pulse":     steered,
		"POST " + helloPath + "/rollback":                  undone,
		"POST " + helloPath + "/bounce":                    steered,
		"POST " + helloPath + "/instances/1/restart":       api.Written{Changed: true},
		"POST " + helloPath + "/scale":                     api.Written{Changed: true},
		"POST " + helloPath + "/skip-health":               api.Written{Changed: true},
		"DELETE " + helloPath + "/skip-health":             api.Written{Changed: true},
		"POST /v1/deploy-groups/g-1/cancel":                api.WrittenGroup{Changed: true},
		"DELETE " + helloPath + "/runs/20261121T031140Z-1": api.Written{Changed: true},
		"GET " + helloPath + "/deploys/4/events": []*api.Deploy{&undone.Deploy,
			endedDeploy(api.DeployCancelled, "")},
	})
	for _, c := range []struct{ args, sent, wantText string }{
		{"promote web/devel/hello", "POST " + helloPath + "/deploys/current/promote {}",
			"Deploy 4 of web/devel/hello continues"},
		{"promote web/devel/hello 4 --full", "POST " + helloPath + `/deploys/4/promote {"full":true}`, "continues"},
		{"cancel web/devel/hello --reason oops", "POST " + helloPath + `/deploys/current/cancel {"reason":"oops"}`,
			"is being cancelled"},
		{"cancel web/devel/hello/20261121T031140Z-1", "DELETE " + helloPath + "/runs/20261121T031140Z-1",
			"Run 20261121T031140Z-1 is being cancelled"},
		{"cancel g-1", "POST /v1/deploy-groups/g-1/cancel {}", "Group g-1 is being cancelled"},
		{"pulse web/devel/hello", "POST " + helloPath + "/deploys/current/pulse", "may continue until"},
		{"rollback web/devel/hello --yes -d", "POST " + helloPath + "/rollback {}",
			"Deploy 4 of web/devel/hello is being rolled back"},
		{"rollback web/devel/hello --yes", "POST " + helloPath + "/rollback {}",
			"Deploy 4 of web/devel/hello was cancelled"},
		{"rollback web/devel/hello --yes -d --to 2 --unchecked",
			"POST " + helloPath + `/rollback {"to":2,"unchecked":true}`, "is being rolled back"},
		{"bounce web/devel/hello -d --incremental", "POST " + helloPath + `/bounce {"incremental":true}`,
			"Deploy 4 of web/devel/hello has started"},
		{"restart web/devel/hello/1 --reason leaks", "POST " + helloPath + `/instances/1/restart {"reason":"leaks"}`,
			"is being restarted"},
		{"scale web/devel/hello 5 --for 2h", "POST " + helloPath + `/scale?for=2h0m0s {"instances":5}`,
			"5 instances until"},
		{"skip-health web/devel/hello --for 30m", "POST " + helloPath + "/skip-health?for=30m0s", "are ignored until"},
		{"skip-health web/devel/hello --off", "DELETE " + helloPath + "/skip-health", "are used again"},
	} {
		code, out, errs := r.run(strings.Fields(c.args)...)
		require.Zero(t, code, "%s: %s", c.args, errs)
		require.Equal(t, c.sent, r.lastWrite(), c.args)
		require.Contains(t, out, c.wantText, c.args)
	}
	code, _, errs := r.run("rollback", "web/devel/hello")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "Undo deploy 4 of web/devel/hello")
}

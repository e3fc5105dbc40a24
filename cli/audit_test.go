package cli

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/paging"
)

func TestAudit_TextOutput(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	at := time.Date(2026, 11, 21, 3, 11, 39, 0, time.Local)
	o := &output{Out: &out, now: func() time.Time { return at.Add(time.Hour) }}
	entry := api.AuditEntry{Time: at, Actor: "CI (435namd367) for ann", From: "10.0.0.7"}
	expectEntry := func(e api.AuditEntry, operation, before, after string) api.AuditEntry {
		e.Time, e.Actor, e.From, e.Operation = entry.Time, entry.Actor, entry.From, operation
		if before != "" {
			e.Before = json.RawMessage(before)
		}
		if after != "" {
			e.After = json.RawMessage(after)
		}
		return e
	}
	require.NoError(t, printAudit(o, paging.List[api.AuditEntry]{Items: []api.AuditEntry{
		expectEntry(api.AuditEntry{Job: "web/prod/site"}, "scale-job", `{"instances":2,"digest":"bddbd59eeabb2b0c"}`,
			`{"instances":3,"digest":"0123456789abcdef","in_progress":4,"step":1,"scale_until":"2026-11-21T04:00:00Z"}`),
		expectEntry(api.AuditEntry{Job: "web/prod/site"}, "pause-job", `{"paused":false,"pause_reason":""}`,
			`{"paused":true,"pause_reason":"night \u001b[2J shift"}`),
		expectEntry(api.AuditEntry{Job: "web/prod/site", Task: "yqly-000001"}, "kill-task", `{"state":"running"}`,
			`{"state":"killing"}`),
		expectEntry(api.AuditEntry{Job: "ci/prod/build", Run: "r1"}, "cancel-run", `{"state":"active"}`,
			`{"state":"cancelled"}`),
		expectEntry(api.AuditEntry{Object: "435namd367", Team: "web"}, "create-token", "", `{"role":"deployer"}`),
		expectEntry(api.AuditEntry{Object: "yqly-00000k", Team: "*"}, "remove-webhook",
			`{"url":"https://example.com"}`, ""),
		expectEntry(api.AuditEntry{Object: "s1", Team: "*"}, "step-down", "", ""),
		expectEntry(api.AuditEntry{Job: "web/prod/site"}, "of-a-newer-version", `[1]`, `[2]`),
	}}))
	require.Equal(t,
		`TIME      WHO                      FROM      OPERATION           OF                         CHANGED
03:11:39  CI (435namd367) for ann  10.0.0.7  scale-job           web/prod/site              deploy in progress 4, instances 2 -> 3, scale until 2026-11-21T04:00:00Z
03:11:39  CI (435namd367) for ann  10.0.0.7  pause-job           web/prod/site              pause reason "" -> "night  shift", paused false -> true
03:11:39  CI (435namd367) for ann  10.0.0.7  kill-task           web/prod/site yqly-000001  state running -> killing
03:11:39  CI (435namd367) for ann  10.0.0.7  cancel-run          ci/prod/build/r1           state active -> cancelled
03:11:39  CI (435namd367) for ann  10.0.0.7  create-token        435namd367 of web          new: role deployer
03:11:39  CI (435namd367) for ann  10.0.0.7  remove-webhook      yqly-00000k                removed: url https://example.com
03:11:39  CI (435namd367) for ann  10.0.0.7  step-down           s1                         -
03:11:39  CI (435namd367) for ann  10.0.0.7  of-a-newer-version  web/prod/site              -
`, out.String())
}

package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/cli/exit"
	records "github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	filejournal "github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

// sampleState returns a state with a job and a record of an unknown kind.
func sampleState(t *testing.T) map[string][]byte {
	t.Helper()
	const job = "web/devel/hello"
	state := map[string][]byte{"zebra/1": []byte("stripes")}
	put := func(key string, m proto.Message) {
		b, err := proto.Marshal(m)
		require.NoError(t, err)
		state[key] = b
	}
	put(records.KeyCluster, &records.Cluster{Incarnation: "abcd", FrameworkId: "f-1", CreatedAt: 1_800_000_000_000,
		Restores: []*records.Restored{
			{Incarnation: "aaaa", Index: 7, MadeAt: 1_700_000_000_000, At: 1_700_000_600_000, By: "ann"},
		}})
	put(records.JobKey(job), &records.Job{
		Key: job, Deploy: 1, LastDeploy: 1, Instances: 2, CreatedAt: 1_800_000_001_000,
	})
	put(records.DeployKey(job, 1),
		&records.Deploy{Job: job, Number: 1, State: records.DeployState_DEPLOY_STATE_SUCCEEDED,
			Spec: []byte(`{"job":"web/devel/hello","kind":"service","command":"./hello","instances":2,"resources":{"cpus":0.1,"memory":"16MiB"}}`)})
	for i := range uint32(2) {
		id := fmt.Sprintf("abcd-00000%d", i)
		timeline, err := proto.Marshal(&records.Timeline{Moments: []*records.Moment{{At: 1, Message: "placed"}}})
		require.NoError(t, err)
		put(records.TaskKey(id),
			&records.Task{Id: id, Job: job, Deploy: 1, Instance: i, State: records.TaskState_TASK_STATE_RUNNING,
				CreatedAt: 1_800_000_002_000, StateAt: 1_800_000_003_000, Timeline: timeline, Agent: "a", Host: "h"})
	}
	return state
}

func encodeBackup(t *testing.T, state map[string][]byte) []byte {
	t.Helper()
	keys := slices.Sorted(maps.Keys(state))
	h := backup.Header{Cluster: "north", Incarnation: "abcd", Framework: "f-1", Index: 42, Epoch: 3, Program: "1.2.3",
		At: time.Date(2027, 3, 1, 2, 3, 4, 0, time.UTC), Records: backup.CountKinds(slices.Values(keys))}
	var b bytes.Buffer
	_, err := backup.Write(&b, h, func(yield func(string, []byte) bool) {
		for _, key := range keys {
			if !yield(key, state[key]) {
				return
			}
		}
	})
	require.NoError(t, err)
	return b.Bytes()
}

func TestStateBackup_Live(t *testing.T) {
	t.Parallel()
	whole := encodeBackup(t, sampleState(t))
	r := newFakeAPI(t, map[string]any{"GET /v1/state/backup": string(whole)})
	path := filepath.Join(t.TempDir(), "b")
	code, out, errs := r.run("state", "backup", path, "--min-index", "40")
	require.Zero(t, code, errs)
	require.Contains(t, r.requests, "GET /v1/state/backup?min_index=40")
	require.Contains(t, out, path+": 6 records, entry 42 of incarnation abcd")
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, whole, got)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())

	code, out, _ = r.run("state", "backup", "-")
	require.Zero(t, code)
	require.Equal(t, string(whole), out)

	code, out, _ = r.run("state", "backup", path, "-o", "json")
	require.Zero(t, code)
	var reported map[string]any
	require.NoError(t, json.Unmarshal([]byte(out), &reported))
	require.Equal(t, path, reported["file"])
	require.EqualValues(t, len(whole), reported["size"])
	require.EqualValues(t, 42, reported["index"])
}

// TestStateBackup_Truncated checks that incomplete or invalid backups are never saved, and that the
// command fails.
func TestStateBackup_Truncated(t *testing.T) {
	t.Parallel()
	whole := encodeBackup(t, sampleState(t))
	for _, stderr := range []struct{ sent, wantText string }{
		{string(whole[:len(whole)-10]), "the backup is truncated"},
		{"<html>a proxy</html>", "this is not a Perigee backup"},
	} {
		r := newFakeAPI(t, map[string]any{"GET /v1/state/backup": stderr.sent})
		path := filepath.Join(t.TempDir(), "b")
		code, _, errs := r.run("state", "backup", path)
		require.Equal(t, exit.Failed, code)
		require.Contains(t, errs, "backup from "+r.url+": "+stderr.wantText)
		left, err := os.ReadDir(filepath.Dir(path))
		require.NoError(t, err)
		require.Empty(t, left)
		code, _, _ = r.run("state", "backup", "-")
		require.Equal(t, exit.Failed, code)
	}
}

func TestStateInspect(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, nil)
	path := filepath.Join(t.TempDir(), "b")
	require.NoError(t, os.WriteFile(path, encodeBackup(t, sampleState(t)), 0o600))
	code, out, errs := r.run("state", "inspect", path, "--verify")
	require.Zero(t, code, errs)
	for _, fragment := range []string{"north", "42 of epoch 3", "2027-03-01 02:03:04 UTC by perigee 1.2.3",
		"2 live tasks: 2 running",
		"2027-01-15 08:00:00 UTC to 2027-01-15 08:00:03 UTC",
		"from entry 7 of incarnation aaaa, a backup of 2023-11-14 22:13:20 UTC, by ann",
		"a scheduler can load it", "not known to this version, and kept as it is"} {
		require.Contains(t, out, fragment)
	}
	require.Regexp(t, `web/devel/hello +service +2 +1 +2 +0 +-`, out)
	require.Regexp(t, `task +2 +\d+B`, out)

	code, out, _ = r.run("state", "inspect", path, "-o", "json")
	require.Zero(t, code)
	var reported struct {
		Cluster, SHA256 string
		Jobs            []contents.Job
		Tasks           map[string]int
	}
	require.NoError(t, json.Unmarshal([]byte(out), &reported))
	require.Equal(t, "north", reported.Cluster)
	require.Len(t, reported.SHA256, 64)
	require.Equal(t, map[string]int{"running": 2}, reported.Tasks)
	require.Equal(t, uint32(2), reported.Jobs[0].Instances)

	code, out, _ = r.run("state", "inspect", path, "--records", "task/")
	require.Zero(t, code)
	require.Equal(t, 2, strings.Count(out, "\n"))
	require.Contains(t, out, `{"key":"task/abcd-000000","record":{`)
	require.Contains(t, out, `"message":"placed"`, "timelines are decoded")
	_, out, _ = r.run("state", "inspect", path, "--records", "deploy/")
	require.Contains(t, out, `"spec":{"job":"web/devel/hello"`, "and so are specs")
	_, out, _ = r.run("state", "inspect", path, "--records", "zebra/")
	require.Contains(t, out, `{"key":"zebra/1","unknown":"c3RyaXBlcw=="}`)
}

func TestStateInspect_InvalidInput(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, nil)
	whole := encodeBackup(t, sampleState(t))
	flipped := bytes.Clone(whole)
	flipped[len(flipped)/2] ^= 4
	incomplete := sampleState(t)
	delete(incomplete, records.DeployKey("web/devel/hello", 1))
	noCluster := sampleState(t)
	delete(noCluster, records.KeyCluster)
	garbled := sampleState(t)
	garbled["task/abcd-000000"] = []byte{0xff}
	for _, stderr := range []struct {
		content  []byte
		wantText string
	}{
		{nil, "this is not a Perigee backup: it is empty"},
		{[]byte("PK\x03\x04"), `this is not a Perigee backup: it begins with "PK\x03\x04"`},
		{whole[:len(whole)-1], "the backup is truncated: it ends at byte"},
		{flipped, "the backup is damaged at byte"},
		{encodeBackup(t, incomplete),
			"no scheduler can load this state: job web/devel/hello wants deploy 1, which is missing"},
		{encodeBackup(t, noCluster), `there is no record "cluster"`},
		{encodeBackup(t, garbled), `decode record "task/abcd-000000"`},
	} {
		path := filepath.Join(t.TempDir(), "b")
		require.NoError(t, os.WriteFile(path, stderr.content, 0o600))
		code, out, errs := r.run("state", "inspect", path, "--verify")
		require.Equal(t, exit.Invalid, code, "%s%s", out, errs)
		require.Contains(t, errs, stderr.wantText)
	}
	code, _, errs := r.run("state", "inspect", filepath.Join(t.TempDir(), "absent"))
	require.Equal(t, exit.Invalid, code)
	require.Contains(t, errs, "no such file")
	for _, args := range [][]string{{}, {"b", "--journal", "file:///x"}} {
		code, _, errs = r.run(append([]string{"state", "inspect"}, args...)...)
		require.Equal(t, exit.Usage, code)
		require.Contains(t, errs, "name a FILE, or a journal with --journal")
	}
	code, _, errs = r.run("state", "inspect", "--journal", "ftp://x")
	require.Equal(t, exit.Invalid, code)
	require.Contains(t, errs, "journal.url")
}

// TestState_OfAJournal checks that a journal that no scheduler has open can be read directly.
func TestState_OfAJournal(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "journal")
	j, err := filejournal.Open(dir, filejournal.Options{})
	require.NoError(t, err)
	at, err := j.Lead(t.Context(), new(contents.State))
	require.NoError(t, err)
	entry := &records.Entry{Epoch: at.Epoch, Index: at.Index, At: 1}
	for key, value := range sampleState(t) {
		entry.Puts = append(entry.Puts, &records.Put{Key: key, Value: value})
	}
	require.NoError(t, j.Append(t.Context(), []*records.Entry{entry}))
	r := newFakeAPI(t, nil)
	code, _, errs := r.run("state", "backup", "--journal", "file://"+dir, "-", "--config", os.DevNull)
	require.Equal(t, exit.Failed, code)
	require.Contains(t, errs, fmt.Sprintf("in use by process %d", os.Getpid()))
	require.Contains(t, errs, "While its scheduler is running, query the scheduler instead: omit --journal")
	require.NoError(t, j.Close())

	code, out, errs := r.run("state", "backup", "--journal", "file://"+dir, "-", "--config", os.DevNull,
		"--cluster", "south")
	require.Zero(t, code, errs)
	state, h, _, err := contents.Read(strings.NewReader(out))
	require.NoError(t, err)
	require.Equal(t, "south", h.Cluster)
	require.Equal(t, uint64(1), h.Index)
	for key, value := range sampleState(t) {
		require.Equal(t, value, state.Get(key), key)
	}
	code, out, errs = r.run("state", "inspect", "--journal", "file://"+dir, "--config", os.DevNull)
	require.Zero(t, code, errs)
	require.Contains(t, out, "2 live tasks: 2 running")
}

package cli

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	filejournal "github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

// setUpRestore returns a backup and an empty directory to restore it to.
func setUpRestore(t *testing.T) (r *fakeAPI, file, dir string, args []string) {
	r = newFakeAPI(t, nil)
	file = filepath.Join(t.TempDir(), "b.backup")
	require.NoError(t, os.WriteFile(file, encodeBackup(t, sampleState(t)), 0o600))
	dir = filepath.Join(t.TempDir(), "journal")
	return r, file, dir, []string{
		"state", "restore", file, "--config", os.DevNull, "--journal", "file://" + dir, "--cluster", "north",
	}
}

func readJournalState(t *testing.T, dir string) *contents.State {
	t.Helper()
	s := new(contents.State)
	require.NoError(t, filejournal.Read(t.Context(), dir, filejournal.Options{}, s))
	return s
}

func TestStateRestore_Offline(t *testing.T) {
	t.Parallel()
	r, file, dir, args := setUpRestore(t)
	code, _, errs := r.run(append(args, "--offline")...)
	require.Equal(t, exit.Usage, code)
	require.Regexp(t, `Restore it\?\n.*there is no terminal to confirm on, so nothing was changed. Pass --yes`, errs)
	require.Contains(t, errs, "2027-03-01 02:03:04 UTC of cluster north, incarnation abcd, entry 42")
	require.Contains(t, errs, "warning: Mesos was not queried")
	require.NoDirExists(t, dir, "nothing is made before it is agreed to")
	code, out, errs := r.run(append(args, "--offline", "--plan")...)
	require.Zero(t, code, errs)
	require.Contains(t, out, "Nothing was changed.")
	require.NoDirExists(t, dir)

	code, out, errs = r.run(append(args, "--offline", "--yes")...)
	require.Zero(t, code, errs)
	require.Contains(t, out, "Start its schedulers.")
	first := readJournalState(t, dir)
	require.NoError(t, contents.Verify(first))
	require.Equal(t, []byte("stripes"), first.Get("zebra/1"), "what this version does not know is restored, too")
	require.NotEqual(t, "abcd", first.Cluster().Incarnation)
	require.Len(t, first.Cluster().Restores, 2, "the one that the backup had been through, and this")

	// An existing journal is only overwritten on request, after a backup.
	code, _, errs = r.run(append(args, "--offline", "--yes")...)
	require.Equal(t, exit.Conflict, code)
	require.Contains(t, errs, "pass --replace")
	code, out, errs = r.run(append(args, "--offline", "--yes", "--replace", "-o", "json")...)
	require.Zero(t, code, errs)
	var reported struct {
		SavedTo     string `json:"saved_to"`
		Incarnation string
		Done        bool
	}
	require.NoError(t, json.Unmarshal([]byte(out), &reported))
	require.True(t, reported.Done)
	require.Equal(t, filepath.Dir(file), filepath.Dir(reported.SavedTo), "beside the backup")
	require.Equal(t, reported.Incarnation, readJournalState(t, dir).Cluster().Incarnation)
	code, out, _ = r.run("state", "inspect", reported.SavedTo)
	require.Zero(t, code)
	require.Contains(t, out, first.Cluster().Incarnation)
}

func TestStateRestore_Rejections(t *testing.T) {
	t.Parallel()
	r, file, dir, args := setUpRestore(t)
	for _, stderr := range []struct {
		args     []string
		code     int
		wantText string
	}{
		{append(args, "--yes", "--mesos-master", testport.Closed(t)), exit.Conflict, "or pass --offline"},
		{append(args, "--yes", "--offline", "--cluster", "south"), exit.Conflict,
			`the backup is of cluster "north", but the configuration is for "south"`},
		{[]string{"state", "restore"}, exit.Usage, "FILE is missing"},
		{append(args[:2:2], append([]string{filepath.Join(dir, "absent")}, args[3:]...)...),
			exit.Invalid, "no such file"},
	} {
		code, _, errs := r.run(stderr.args...)
		require.Equal(t, stderr.code, code, errs)
		require.Contains(t, errs, stderr.wantText)
		require.NoDirExists(t, dir)
	}
	for _, cut := range []int{0, 5, 100, 200} {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		short := filepath.Join(t.TempDir(), "short")
		require.NoError(t, os.WriteFile(short, content[:cut], 0o600))
		code, _, errs := r.run(append(args[:2:2], append([]string{short, "--yes", "--offline"}, args[3:]...)...)...)
		require.Equal(t, exit.Invalid, code, errs)
	}
	j, err := filejournal.Open(dir, filejournal.Options{})
	require.NoError(t, err)
	defer j.Close()
	code, _, errs := r.run(append(args, "--yes", "--offline", "--replace")...)
	require.Equal(t, exit.Conflict, code)
	require.Contains(t, errs, "is in use by process")
	code, _, errs = r.run(append(args, "--yes", "--offline", "--as-cluster", "south")...)
	require.Equal(t, exit.Conflict, code, errs)
}

// TestStateRestore_FullDisk checks that a full disk leaves a journal that no scheduler starts with, and
// to which the restore can be repeated.
func TestStateRestore_FullDisk(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	r, file, _, args := setUpRestore(t)
	disk := t.TempDir()
	mounted, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", disk).CombinedOutput()
	require.NoError(t, err, "%s", mounted)
	t.Cleanup(func() { require.NoError(t, unix.Unmount(disk, 0)) })
	dir := filepath.Join(disk, "journal")
	args = append(args[:len(args):len(args)], "--journal", "file://"+dir, "--offline", "--yes")
	big := sampleState(t)
	big["zebra/2"] = make([]byte, 400<<10)
	require.NoError(t, os.WriteFile(file, encodeBackup(t, big), 0o600))
	code, _, errs := r.run(args...)
	require.Equal(t, exit.Failed, code)
	require.Contains(t, errs, "no space left on device")
	require.Contains(t, errs, "the restore is not finished, and no scheduler starts with this journal: repeat it")
	_, err = filejournal.Open(dir, filejournal.Options{})
	require.ErrorAs(t, err, new(*journal.UnfinishedError))
	code, _, errs = r.run("state", "backup", "--journal", "file://"+dir, "--config", os.DevNull,
		filepath.Join(t.TempDir(), "b"))
	require.Equal(t, exit.Failed, code)
	require.Contains(t, errs, "did not finish")

	require.NoError(t, os.WriteFile(file, encodeBackup(t, sampleState(t)), 0o600))
	code, _, errs = r.run(args...)
	require.Zero(t, code, errs)
	require.Contains(t, errs, "what an interrupted restore has left")
	require.NoError(t, contents.Verify(readJournalState(t, dir)))
}

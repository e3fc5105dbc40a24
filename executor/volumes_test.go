package executor_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// withVolume returns a task that has a new volume at db.
func withVolume(command string) *api.Definition {
	d := definition(command)
	d.Spec.Volumes = []api.Volume{{Name: "my-db", Path: "db", Size: api.MiB}}
	d.Volumes = []api.AttachedVolume{{ID: "v-1", Name: "my-db"}}
	return d
}

// startOn starts a task with its volume in dir, which it links as the isolator filesystem/posix does.
func startOn(t *testing.T, dir string, d *api.Definition, options ...option) *run {
	return start(t, d, append(options, option{agent: func(a *fakeAgent) {
		require.NoError(t, os.Symlink(dir, filepath.Join(a.sandbox, api.VolumeDir("my-db"))))
	}})...)
}

// output returns the output of a task that must finish.
func (r *run) output() string {
	r.t.Helper()
	r.exit()
	require.Contains(r.t, r.updates(), "FINISHED")
	return r.file("logs/stdout")
}

func TestVolume_OutlivesItsTasks(t *testing.T) {
	t.Parallel()
	dir := publicTempDir(t)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	d := withVolume("echo main >>db/rows; ls -A db/; cat db/rows")
	d.Spec.Setup = []string{"cd / && echo setup >>$PERIGEE_VOLUME_MY_DB/rows"}
	require.Equal(t, "rows\nsetup\nmain\n", startOn(t, dir, d).output())
	d.Volumes[0].Used = true
	require.Equal(t, "rows\nsetup\nmain\nsetup\nmain\n", startOn(t, dir, d).output())
}

func TestVolume_Lost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		used  bool
		files map[string]string
		want  string
	}{
		{true, nil, "its directory is missing"},
		{true, map[string]string{"lost+found/1": ""}, "its disk was wiped or replaced, or is not mounted"},
		{true, map[string]string{"perigee-volume": "v-1\n"}, "its subdirectory data was removed"},
		{false, map[string]string{"perigee-volume": "v-0\n", "data/a": ""}, `its disk has the data of volume "v-0"`},
		{false, map[string]string{"a": ""}, "it is new, but its disk already has other files"},
		{false, map[string]string{"data/a": ""}, "it is new, but its disk already has other files"},
	} {
		dir, d := filepath.Join(publicTempDir(t), "v-1"), withVolume("true")
		for name, text := range c.files {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		d.Volumes[0].Used = c.used
		s := startOn(t, dir, d).await("FAILED")
		require.Equal(t, "volume my-db is lost: "+c.want+"; repair the disk on agent-1.example, "+
			"or start with an empty volume: perigee volume abandon v-1", s.Message)
		require.Equal(t, "v-1", s.report.LostVolume)
		entries, _ := os.ReadDir(dir)
		require.Len(t, entries, len(c.files), "nothing is written")
	}
}

func TestVolume_IsNeverAnOrdinaryDirectory(t *testing.T) {
	t.Parallel()
	d := withVolume("rm -r db; mkdir db")
	s := start(t, d, option{agent: func(a *fakeAgent) {
		require.NoError(t, os.Mkdir(filepath.Join(a.sandbox, api.VolumeDir("my-db")), 0o755))
	}}).await("FAILED")
	require.Contains(t, s.Message, "volume my-db is not in the sandbox")
	require.Empty(t, s.report.LostVolume)

	dir := publicTempDir(t)
	require.Contains(t, startOn(t, dir, d).await("FAILED").Message, "later writes did not reach volume my-db")
	d.Spec.Artifacts = []api.Artifact{{URI: "file:///bin/sh", Name: "db/sh"}}
	require.Contains(t, startOn(t, dir, d).await("FAILED").Message, "an artifact has created db")
	d.Volumes = nil
	require.Contains(t, startOn(t, dir, d).await("FAILED").Message, "has not attached volume my-db")
}

func TestVolume_WaitsForAProcessThatOutlivedItsExecutor(t *testing.T) {
	t.Parallel()
	dir := publicTempDir(t)
	first := startOn(t, dir, withVolume("sleep 1000 & echo $! >pid; wait"))
	writer := first.pid("pid")
	require.NoError(t, first.cmd.Process.Kill())
	first.exit()

	stopped, second := startOn(t, dir, withVolume("true")), startOn(t, dir, withVolume("echo ran"))
	for _, r := range []*run{stopped, second} {
		r.awaitMatch("a reason", func(s status) bool { return strings.HasPrefix(s.Message, "waits for volume my-db") })
	}
	require.NoError(t, stopped.cmd.Process.Signal(syscall.SIGTERM))
	stopped.await("KILLED")
	require.Equal(t, "STARTING/fetch", second.updates())
	require.NoError(t, syscall.Kill(writer, syscall.SIGKILL))
	require.Equal(t, "ran\n", second.output())
}

func TestVolume_FollowsTheJobsUser(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	dir, outside := publicTempDir(t), publicTempDir(t)
	d := withVolume("cd db; umask 77; mkdir d; touch d/a d/$(printf '\\377'); ln d/a b; ln -s " + outside + " link")
	d.Spec.User = "daemon"
	startOn(t, dir, d).output()
	require.NoError(t, os.WriteFile(filepath.Join(outside, "file"), nil, 0o600))
	require.NoError(t, os.Link(filepath.Join(outside, "file"), filepath.Join(dir, "data/hard")))

	stranger := definition("ls " + dir + "/data")
	stranger.Spec.User = "nobody"
	require.Contains(t, start(t, stranger).await("FAILED").Message, "Permission denied")

	d.Spec.User, d.Spec.Command = "nobody", "find db/ ! -user nobody; stat -Lc %U db/link"
	require.Equal(t, "db/hard\nroot\n", startOn(t, dir, d).output())
}

func TestVolume_ExecutorWithoutRoot(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	dir := publicTempDir(t)
	require.NoError(t, os.Chown(dir, 65534, 65534)) // as Mesos does
	d := withVolume("touch db/a && stat -c %a db/..")
	require.Equal(t, "700\n", startOn(t, dir, d, option{asNobody: true}).output())
}

func TestVolume_IsMeasured(t *testing.T) {
	t.Parallel()
	d := withVolume("cd db; mkdir d; head -c 1048576 /dev/urandom >d/a; ln d/a hard; ln -s /usr soft; " +
		"truncate -s 1G sparse; mkfifo pipe; read _ <pipe; rm hard d/a")
	dir := publicTempDir(t)
	r := startOn(t, dir, d)
	running := r.awaitMatch("a measurement", func(s status) bool {
		_, err := os.Stat(filepath.Join(dir, "data/pipe"))
		return err == nil && s.report.Volumes != nil && s.report.Volumes["v-1"].Used >= 1<<20
	})
	require.InDelta(t, 1<<20, running.report.Volumes["v-1"].Used, 64<<10)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data/pipe"), []byte("\n"), 0))
	last := r.await("FINISHED").report.Volumes["v-1"]
	require.InDelta(t, 0, last.Used, 64<<10)
	require.Positive(t, last.Free)

	d.Spec.Command = "mkdir -p db" + strings.Repeat("/d", 257)
	require.Empty(t, startOn(t, dir, d).await("FINISHED").report.Volumes, "a partial figure would be wrong")
}

func TestVolume_IsVerifiedWithoutChanges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ mount, file, text, refusal string }{
		{"/mnt/a", "perigee-volume", "v-1\n", ""},
		{"/mnt/a", "perigee-volume", "v-0\n", `its disk has the data of volume "v-0"`},
		{"/mnt/a", "lost+found", "", "its disk was wiped or replaced, or is not mounted"},
		{"", "lost+found", "", ""},
		{"", "photo", "", "its disk has files, but not its marker perigee-volume"},
	} {
		dir, d := publicTempDir(t), withVolume("touch db/../ran")
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.file), []byte(c.text), 0o644))
		d.Volumes[0].Used, d.Volumes[0].Mount, d.Volumes[0].OneOff = true, c.mount, api.OneOffVerify
		r := startOn(t, dir, d)
		if c.refusal == "" {
			r.await("FINISHED")
		} else {
			require.Equal(t, c.refusal, r.await("FAILED").Message)
		}
		entries, _ := os.ReadDir(dir)
		require.Len(t, entries, 1)
	}
}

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

// pause is a shell command that waits until resume is called. It creates the file that it polls, since an overlay would
// miss a new one.
const pause = ": > logs/resumed; echo $$ > logs/paused; until test -s logs/resumed; do sleep 0.05; done"

func (r *run) awaitPause() { r.pid("logs/paused") }
func (r *run) resume()     { r.write("logs/resumed", "yes") }

func TestArtifacts_Method(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	large, small := writeArtifact(t, 5<<20), writeArtifact(t, 3<<20)
	const copied, mounted = api.ArtifactsCopy, api.ArtifactsOverlay
	for name, test := range map[string]struct {
		isSmall, asRoot bool
		copy            *bool
		disk            api.Bytes
		env             map[string]string
		option          option

		want         api.ArtifactMethod
		reason       string
		agentLimited bool
	}{
		"default":         {want: copied},
		"on request":      {copy: new(false), isSmall: true, want: mounted},
		"root on request": {copy: new(false), asRoot: true, want: mounted},

		"roomy disk":           {disk: 21 * api.MiB, want: copied},
		"tight disk":           {disk: 20 * api.MiB, want: mounted, reason: "more than a quarter of resources.disk"},
		"tight disk and copy":  {disk: 20 * api.MiB, copy: new(true), want: copied},
		"tight disk and root":  {disk: 20 * api.MiB, asRoot: true, want: copied},
		"tight disk and small": {disk: 5 * api.MiB, isSmall: true, want: copied},
		"tight disk and Docker": {
			disk: 20 * api.MiB, env: map[string]string{"DOCKER_HOST": "unix:///nowhere"}, want: copied,
		},

		"executor is not root": {copy: new(false), option: option{asNobody: true},
			want: copied, reason: "executors that run as root", agentLimited: true},
		"no cache": {copy: new(false), option: withCache("/dev/null/x"), want: copied, agentLimited: true,
			reason: "executor.cache_dir is unusable: make artifact cache: mkdir /dev/null: not a directory"},
	} {
		a := large
		if test.isSmall {
			a = small
		}
		a.Copy = test.copy
		d := withArtifact("true", a)
		d.Spec.Resources.Disk = test.disk
		d.Spec.Env = test.env
		if !test.asRoot {
			d.Spec.User = "nobody"
		}
		got := start(t, d, test.option).artifacts()
		require.Equal(t, test.want, got.Method, name)
		require.Contains(t, got.Reason, test.reason, name)
		require.Equal(t, test.agentLimited, got.AgentLimited, name)
	}
}

func TestArtifacts_AreCopiedByDefault(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	launch := func(defaults api.DefaultsEdition, disk api.Bytes) *run {
		d := withArtifact("true", writeArtifact(t, 5<<20))
		d.Spec.Artifacts[0].Copy = nil
		d.Defaults, d.Spec.Resources.Disk, d.Spec.User = defaults, disk, "nobody"
		return start(t, d)
	}
	require.Equal(t, api.ArtifactsCopy, launch(api.CurrentDefaults, 6*api.MiB).artifacts().Method)
	require.Regexp(t, "resources.disk is 4MiB: .*copy: false",
		launch(api.CurrentDefaults, 4*api.MiB).await("FAILED").Message)
	require.Equal(t, api.ArtifactsOverlay, launch(api.FirstDefaults, 4*api.MiB).artifacts().Method)
}

func TestArtifacts_AgentSharesLocksAndFilesWithTheTask(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, nil)
	a.Copy = nil
	r := start(t, asNobodyWith(definition("exec 9> own.db; flock 9; ls maintenance; "+pause+"; ls maintenance"), a))
	r.awaitPause()
	db, err := os.Open(filepath.Join(r.sandbox, "own.db"))
	require.NoError(t, err)
	defer db.Close()
	require.ErrorIs(t, syscall.Flock(int(db.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
	require.Equal(t, ".", r.file("padding/0"))
	r.write("maintenance", "")
	r.resume()
	require.Equal(t, "maintenance\n", r.output())
}

func TestArtifacts_MappingsAndRenamesAreOrdinary(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, map[string]string{"db": "old", "main.py": `import mmap, os, sys
reader = mmap.mmap(os.open("db", os.O_RDONLY), 0, prot=mmap.PROT_READ)
os.write(os.open("db", os.O_WRONLY), b"new")
print(reader[:].decode())
os.rename("db", sys.argv[1] + "/db")`})
	a.Copy = nil
	outside := publicTempDir(t)
	require.NoError(t, os.Chmod(outside, 0o777))
	d := asNobodyWith(definition(testenv.Program(t, "/usr/bin/python3")+" main.py "+outside), a)
	require.Equal(t, "new\n", start(t, d).output())
	require.FileExists(t, outside+"/db")
}

func TestArtifacts_AgentMayRotateAndDeleteLogs(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, want api.ArtifactMethod) {
		a := packed(t, "touch app", setCopy)
		d := asNobodyWith(definition("cat logs/stdout; echo before >> logs/access.log; "+pause+`
			echo after >> logs/access.log; seq 9000; until grep -qs 9000 logs/stdout; do sleep 0.05; done`), a)
		d.Spec.Logs = &api.Logs{Size: 10_000, Keep: 3}
		r := start(t, d)
		r.awaitPause()
		require.NoError(t, os.Rename(r.sandbox+"/logs/access.log", r.sandbox+"/logs/access.log.1"))
		require.NoError(t, os.Remove(r.sandbox+"/logs/stdout"))
		r.resume()
		require.True(t, strings.HasSuffix(r.output(), "\n9000\n"))
		require.NotEmpty(t, r.file("logs/stdout.2"))
		require.Equal(t, "after\n", r.file("logs/access.log"))
		require.Equal(t, want, r.artifacts().Method)
	})
}

func TestArtifacts_SparseFilesStaySparse(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"gnu", "pax"} {
		a := packed(t, "truncate -s 20M db; echo row >> db; truncate -s 40M db; export TAR_OPTIONS='-S -H "+format+"'", nil)
		d := asNobodyWith(definition(`stat -c %s db; tail -c 20M db | head -c 4; du -m db`), a)
		require.Equal(t, "41943040\nrow\n1\tdb\n", start(t, d).output(), format)
	}
}

func TestArtifacts_LargeFileIsCopiedExactly(t *testing.T) {
	t.Parallel()
	a := packed(t, "seq 2000000 > numbers", nil)
	r := start(t, asNobodyWith(definition("seq 2000000 | cmp - numbers && chmod +x numbers && echo same"), a))
	require.Equal(t, "same\n", r.output())
	require.Empty(t, remainingFiles(t, r.sandbox), "its content is unchanged")
}

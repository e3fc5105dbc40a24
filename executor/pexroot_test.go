package executor_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// unpackedPEX builds a PEX that must be unpacked to run and contains additional data. It prints the
// start time and the path of its own code.
func unpackedPEX(t testing.TB, files, size int) api.Artifact {
	source := publicTempDir(t)
	require.NoError(t, os.WriteFile(filepath.Join(source, "app.py"),
		[]byte("import time\ndef main(): print(time.time_ns(), __file__)\n"), 0o644))
	random := rand.NewChaCha8([32]byte{})
	for i := range files {
		b := make([]byte, size)
		_, _ = random.Read(b)
		dir := filepath.Join(source, fmt.Sprint("data", i/100))
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), b, 0o644))
	}
	pex := buildPEX(t, source, "--not-zip-safe")
	b, err := os.ReadFile(pex)
	require.NoError(t, err)
	return api.Artifact{URI: "file://" + pex, SHA256: digest(b), Name: "app.pex"}
}

// startOf parses the output of such a PEX.
func (r *run) startOf() (began time.Time, file string) {
	r.t.Helper()
	require.Equal(r.t, 0, r.exit())
	r.await("FINISHED")
	words := strings.Fields(r.file("logs/stdout"))
	require.Len(r.t, words, 2)
	ns, err := strconv.ParseInt(words[0], 10, 64)
	require.NoError(r.t, err)
	return time.Unix(0, ns), words[1]
}

func TestPEX_IsUnpackedOnceForAllTasksOfAJob(t *testing.T) {
	t.Parallel()
	app := unpackedPEX(t, 20, 1000)
	cache := filepath.Join(publicTempDir(t), "cache")
	d := withArtifact("./app.pex", app)
	if os.Getuid() == 0 {
		d.Spec.User = "nobody"
	}
	env := option{env: []string{"PERIGEE_CACHE=" + cache}}
	together := []*run{start(t, d, env), start(t, d, env), start(t, d, env)} // nothing is unpacked yet
	_, place := together[0].startOf()
	require.True(t, strings.HasPrefix(place, cache+"/pex/"), place)
	for _, r := range together[1:] {
		_, same := r.startOf()
		require.Equal(t, place, same)
	}

	before, err := os.Stat(place)
	require.NoError(t, err)
	r := start(t, d, env)
	_, second := r.startOf()
	require.Equal(t, place, second)
	after, err := os.Stat(second)
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after), "it is not unpacked again")
	require.Empty(t, remainingFiles(t, r.sandbox))

	d.Spec.Env = map[string]string{"PEX_ROOT": filepath.Join(r.sandbox, "mine")}
	_, own := start(t, d, env).startOf()
	require.True(t, strings.HasPrefix(own, d.Spec.Env["PEX_ROOT"]), own)
}

func TestPEX_UnpacksIntoTheSandboxIfTheCacheIsNoexec(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	cache := publicTempDir(t)
	require.NoError(t, syscall.Mount("tmpfs", cache, "tmpfs", syscall.MS_NOEXEC, "mode=755"))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(cache, syscall.MNT_DETACH)) })
	r := start(t, asNobodyWith(definition("./app.pex"), unpackedPEX(t, 1, 1)), withCache(cache))
	_, place := r.startOf()
	require.True(t, strings.HasPrefix(place, r.sandbox), place)
	require.Contains(t, r.stderr.String(), "mounted with noexec")
}

func TestPEX_RootIsHiddenFromOtherJobsOfTheSameUser(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t) // and so root, which can switch users
	env := option{env: []string{"PERIGEE_CACHE=" + filepath.Join(publicTempDir(t), "cache")}}
	app := api.Artifact{URI: serve(t, content([]byte("app"))).URL + "/app", SHA256: digest([]byte("app"))}
	// run returns what a task finds in its PEX_ROOT, and what it can read above it.
	run := func(job string) string {
		d := withArtifact(`cd "$PEX_ROOT" || exit; ls . .. ../.. 2>/dev/null | grep -v : | grep .; `+
			`cat ../../secret 2>/dev/null; touch planted; test -f ../../secret`, app)
		d.Job, d.Spec.Job, d.Spec.User = job, job, "nobody"
		r := start(t, d, env)
		require.Equal(t, 0, r.exit())
		r.await("FINISHED")
		return r.file("logs/stdout")
	}
	// signatures.required can name any of these without the others.
	jobs := []string{"shop/prod/api", "blog/prod/api", "shop/devel/api", "shop/prod/admin"}
	for _, job := range jobs {
		require.Empty(t, run(job), job)
	}
	require.Equal(t, "planted\n", run(jobs[0]))
}

// BenchmarkExecutor_StartOfPEX reports the time from the agent's LAUNCH to the first line of a program
// in a PEX of 64 MB with 2,000 files, and the disk space left in use by each task. It compares the
// agent's PEX_ROOT with one in the sandbox.
func BenchmarkExecutor_StartOfPEX(b *testing.B) {
	app := unpackedPEX(b, 2000, 32<<10)
	env := option{plain: true, env: []string{"PERIGEE_CACHE=" + filepath.Join(publicTempDir(b), "cache")}}
	for name, command := range map[string]string{"agent": "./app.pex", "sandbox": "PEX_ROOT=$HOME/.pex ./app.pex"} {
		b.Run(name, func(b *testing.B) {
			var took []time.Duration
			disk := int64(0)
			for i := 0; b.Loop(); i++ {
				d := withArtifact(command, app)
				launched := time.Now()
				r := start(b, d, env)
				began, _ := r.startOf()
				if i > 0 { // the first run fills the caches
					took = append(took, began.Sub(launched))
					disk = sizeOf(b, r.sandbox)
				}
				r.close()
				require.NoError(b, os.RemoveAll(r.sandbox))
			}
			if len(took) == 0 {
				return
			}
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "ms-p50")
			b.ReportMetric(float64(disk)/1e6, "MB-left")
			b.ReportMetric(0, "ns/op")
		})
	}
}

func sizeOf(t testing.TB, dir string) (total int64) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		total += info.Size()
		return err
	}))
	return total
}

package containers

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/isolation"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func replacedHostDirectory(w *containerWorld) {
	job := w.deployApp(w.push(api.KindBatch, w.tools(), nil) +
		"volumes: [{host: HOSTDIR, path: /data}]\ncommand: cat /data/version")
	for _, version := range []string{"1\n", "2\n", "3\n"} {
		next := w.TempDir()
		require.NoError(w, os.WriteFile(filepath.Join(next, "version"), []byte(version), 0o644))
		require.NoError(w, os.Remove(w.hostDir))
		require.NoError(w, os.Symlink(next, w.hostDir))
		require.Equal(w, version, w.Must("run", job, "--logs"))
	}
}

func imageWith32BitPrograms(w *containerWorld) {
	image := w.tools()
	image.Files["/lib/ld-linux.so.2"] = "loader"
	job := w.deployApp(w.push(api.KindBatch, image, nil) + "command: cat /proc/mounts")
	require.NotContains(w, w.Must("run", job, "--logs"), "xino=on")
}

func jvmSeesItsLimit(w *containerWorld) {
	e2e.RequireMemoryLimits(w.T)
	if isolation.IsV2() && !mesostest.Enabled() && w.agent.Docker == nil {
		w.Skip("devcluster gives containers no cgroup namespace")
	}
	library := testenv.File(w, "/usr/lib/jvm/*/lib/server/libjvm.so")
	mustExecute(w, "cp", "-a", strings.TrimSuffix(library, "lib/server/libjvm.so")+".", w.hostDir)
	config := filepath.Join(w.hostDir, "lib/jvm.cfg") // a link to /etc
	require.NoError(w, os.Remove(config))
	require.NoError(w, os.WriteFile(config, []byte("-server KNOWN\n"), 0o644))
	libraries, err := testenv.Libraries(library, filepath.Join(w.hostDir, "lib/libjli.so"))
	require.NoError(w, err)
	image := w.tools()
	for _, path := range libraries {
		image.Programs[testenv.InstalledPath(path)] = path
	}
	job := w.deployApp(strings.Replace(w.push(api.KindBatch, image, nil), "64MiB", "512MiB", 1) +
		"volumes: [{host: HOSTDIR, path: /java}]\ncommand: /java/bin/java -XX:+PrintCommandLineFlags -version")
	flags := w.Must("run", job, "--logs")
	match := regexp.MustCompile(`MaxHeapSize=(\d+)`).FindStringSubmatch(flags)
	require.NotNil(w, match, flags)
	heap, _ := strconv.Atoi(match[1])
	require.InDelta(w, 128, heap>>20, 10, "the heap is a quarter of the limit")
}

// With Docker, the container's own files are on another disk than the sandbox.
func TestDocker_WorkDirIsUnfitForAnOverlay(t *testing.T) {
	testtier.Require(t, testtier.All)
	testenv.RequireMounts(t)
	t.Parallel()
	ext4 := func(size string, options ...string) []string {
		disk := filepath.Join(t.TempDir(), "disk")
		mustExecute(t, "mkfs.ext4", append(options, "-O", "^has_journal", disk, size)...)
		return []string{"-o", "loop,noinit_itable", disk}
	}
	for name, source := range map[string][]string{
		"tmpfs":   {"-t", "tmpfs", "-o", "size=20g", "tmpfs"},
		"small":   ext4("100M"),
		"untyped": ext4("20G", "-O", "^filetype"),
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(e2e.Built.Dir, program.UniqueName(name))
			require.NoError(t, os.Mkdir(dir, 0o755))
			mustExecute(t, "mount", append(source, dir)...)
			t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
			engine := dockertest.New(t) // it sees no later mounts
			c := e2e.StartCluster(t, name,
				mesostest.Options{Dir: dir, Agents: []mesostest.AgentOptions{{Docker: engine}}})
			s, err := c.StartScheduler(t.Context(), name)
			require.NoError(t, err)
			w := &containerWorld{World: e2e.NewWorld(t, s.URL), registry: registrytest.Start(t)}
			image := w.tools("/bin/dd", "/bin/rm")
			image.Files["/app/old"] = "old"
			image.Volumes = []string{"/data"}
			job := w.deployApp(w.push(api.KindBatch, image, nil) + `
command: |
  for dir in /app /data; do dd if=/dev/zero of=$dir/new bs=1M count=120 oflag=sync || exit; done
  rm /app/old; echo /app/*
`)
			require.Equal(t, "/app/new\n", w.Must("run", job, "--logs"))
		})
	}
}

func mustExecute(t testing.TB, name string, args ...string) {
	t.Helper()
	output, err := exec.Command(testenv.Program(t, name), args...).CombinedOutput()
	require.NoError(t, err, "%s", output)
}

package container_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// hostPrograms returns mounts that give a container the host's programs.
func hostPrograms() (all []container.Mount) {
	for _, dir := range []string{"/bin", "/lib", "/lib64", "/usr"} {
		if _, err := os.Stat(dir); err == nil {
			all = append(all, container.Mount{Source: dir, Target: dir, ReadOnly: true})
		}
	}
	return all
}

func needRoot(t *testing.T) {
	t.Helper()
	testenv.RequireMounts(t)
}

// layer returns a directory with a file.
func layer(t *testing.T, name, text string) string {
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	return dir
}

func mounts(t *testing.T) string {
	text, err := os.ReadFile("/proc/self/mounts")
	require.NoError(t, err)
	return string(text)
}

func TestImage(t *testing.T) {
	t.Parallel()
	needRoot(t)
	lower, upper, volume := layer(t, "file", "lower"), layer(t, "file", "upper"), layer(t, "file", "volume")
	require.NoError(t, os.Mkdir(filepath.Join(lower, "etc"), 0o755))
	require.NoError(t, os.Symlink("../run/nowhere", filepath.Join(lower, "etc/resolv.conf")), "as some images have it")
	b := newFixture(t)
	spec := b.spec(`
		cd /; cat file volume/file sandbox/file
		echo new >file; echo new >volume/file; echo new >sandbox/file; cat file volume/file sandbox/file
		test -e /proc/$PPID/stat || echo no proc
		test -e ` + b.sandbox + ` && echo sees this machine
		grep -q '^proc /proc/sys proc ro,' /proc/self/mounts || echo changes this machine
		exit 7`)
	require.NoError(t, os.WriteFile(filepath.Join(b.sandbox, "file"), []byte("sandbox"), 0o644))
	spec.Root = &container.Root{Layers: []string{lower, upper}, Sandbox: "/sandbox"}
	spec.Mounts = append(hostPrograms(), container.Mount{Layers: []string{volume}, Target: "/volume"})
	b.requireStatus(b.start(spec), 7<<8)
	require.Equal(t, "uppervolumesandboxnew\nnew\nnew\n", b.file("stdout"))
	require.Equal(t, "new\n", b.file("file"))
	for dir, want := range map[string]string{lower: "lower", upper: "upper", volume: "volume"} {
		text, err := os.ReadFile(filepath.Join(dir, "file"))
		require.NoError(t, err)
		require.Equal(t, want, string(text), "the image itself stays as it is")
	}
	require.NotContains(t, mounts(t), b.state)
}

// A command can join a container that another agent started.
func TestImage_Join(t *testing.T) {
	t.Parallel()
	needRoot(t)
	b, joins := newFixture(t), newFixture(t)
	spec := b.spec("echo mine >file; echo started >/sandbox/ready; exec sleep 1000")
	spec.Root = &container.Root{Layers: []string{layer(t, "file", "image")}, Sandbox: "/sandbox"}
	spec.Mounts, spec.Directory = hostPrograms(), "/work"
	require.NoError(t, b.start(spec).Close())
	require.Equal(t, "started", b.receive())
	p := b.adopt()
	inside, err := p.CommandPid()
	require.NoError(t, err)
	next := joins.spec("pwd; cat file; env | grep MARK")
	next.Inside, next.Directory, next.Env = inside, p.Directory(), p.Env()
	joins.requireStatus(joins.start(next), 0)
	require.Equal(t, "/work\nmine\n"+b.mark+"\n", joins.file("stdout"))
}

func TestImage_CannotBeMounted(t *testing.T) {
	t.Parallel()
	needRoot(t)
	b := newFixture(t)
	spec := b.spec("true")
	spec.Root = &container.Root{Layers: []string{"/no/such/layer"}, Sandbox: "/sandbox"}
	b.requireStatus(b.start(spec), 1<<8)
	require.Equal(t, "open /no/such/layer: no such file or directory\n", b.file("stderr"))
}

func TestCheckImages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := container.CheckImages(dir)
	if os.Geteuid() != 0 {
		require.EqualError(t, err, "only root can mount images")
		return
	}
	require.NoError(t, err)
	require.NotContains(t, mounts(t), dir)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

// In a chroot, a changed main thread made /proc/self list mounts that the other threads cannot see.
func TestCheckImages_LeavesTheMainThreadUnchanged(t *testing.T) {
	needRoot(t)
	want, err := os.Readlink("/proc/thread-self/cwd")
	require.NoError(t, err)
	dir := t.TempDir()
	for range 50 { // the runtime chooses the thread
		require.NoError(t, container.CheckImages(dir))
	}
	got, err := os.Readlink("/proc/self/cwd")
	require.NoError(t, err)
	require.Equal(t, want, got)
}

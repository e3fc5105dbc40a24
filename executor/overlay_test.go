package executor_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// largeArchive serves an archive with copy: false, which has 100 files and some more.
func largeArchive(t *testing.T, files map[string]string) (api.Artifact, *fileServer) {
	testenv.RequireMounts(t)
	all := map[string]string{}
	for i := range 100 {
		all[fmt.Sprint("padding/", i)] = "."
	}
	maps.Copy(all, files)
	archive := tarball(t, all)
	s := serve(t, content(archive))
	return api.Artifact{URI: s.URL + "/app.tar.gz", SHA256: digest(archive), Copy: new(false)}, s
}

// asNobodyWith gives a task artifacts, and an ordinary user.
func asNobodyWith(d *api.Definition, artifacts ...api.Artifact) *api.Definition {
	d.Spec.User, d.Spec.Artifacts = "nobody", artifacts
	return d
}

func withCache(dir string) option { return option{env: []string{"PERIGEE_CACHE=" + dir}} }

// artifacts returns how the task got its artifacts.
func (r *run) artifacts() api.ArtifactReport {
	r.t.Helper()
	s := r.awaitMatch("a report of artifacts", func(s status) bool { return s.report.Artifacts != nil })
	return *s.report.Artifacts
}

// bothMethods runs a test with an overlay and with copies, which must not differ for the task.
func bothMethods(t *testing.T, test func(t *testing.T, setCopy *bool, want api.ArtifactMethod)) {
	t.Run("overlay", func(t *testing.T) { t.Parallel(); test(t, new(false), api.ArtifactsOverlay) })
	t.Run("copy", func(t *testing.T) { t.Parallel(); test(t, nil, api.ArtifactsCopy) })
}

func TestOverlay_EachTaskChangesOnlyItsOwnFiles(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, want api.ArtifactMethod) {
		a, s := largeArchive(t, map[string]string{
			"edit": "old\n", "gone": "here\n", "dir/sub/file": "inside\n", "mode": "same\n", "x": "1", "y": "2",
		})
		a.Copy = setCopy
		d := asNobodyWith(definition(`set -e; cat edit gone dir/sub/file; stat -c %U:%a edit dir
			echo new >> edit; rm gone; chmod 600 mode; mv x y; rm -r padding
			perl -e 'rename "dir", "moved" or die $!'; cat moved/sub/file; rm -r moved; echo mine > own`), a)
		cache := withCache(publicTempDir(t))
		for i := range 2 {
			r := start(t, d, cache)
			require.Equal(t, "old\nhere\ninside\nnobody:644\nnobody:755\ninside\n", r.output())
			require.Equal(t, want, r.artifacts().Method)
			require.Equal(t, i > 0, r.artifacts().Cached)
			require.Equal(t, []string{"edit", "own", "y"}, remainingFiles(t, r.sandbox))
			require.Equal(t, "old\nnew\n", r.file("edit"))
			require.NoDirExists(t, filepath.Join(filepath.Dir(r.sandbox), ".perigee-overlay-"+filepath.Base(r.sandbox)))
		}
		require.EqualValues(t, 1, s.requests.Load())
	})
}

func TestOverlay_TaskCannotReachTheCache(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, nil)
	cache := publicTempDir(t)
	r := start(t, asNobodyWith(definition("! ls "+cache+"/trees/. 2>&1"), a), withCache(cache))
	require.Contains(t, r.output(), "Permission denied")
}

func TestOverlay_IsNeitherOnTheAgentNorLeftByAKilledExecutor(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, nil)
	r := start(t, asNobodyWith(definition("stat -fc %T .; echo $$ > pid; exec sleep 1000"), a))
	pid := r.pid("pid")
	r.eventually("the output", func() bool { return r.file("logs/stdout") == "overlayfs\n" })
	require.NoDirExists(t, filepath.Join(r.sandbox, "padding"), "nothing is copied")
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	require.NoError(t, err)
	require.NotContains(t, string(mounts), filepath.Base(r.sandbox))
	require.NoError(t, r.cmd.Process.Signal(syscall.SIGKILL))
	r.awaitDead(pid)
	require.NoError(t, os.RemoveAll(r.sandbox))
}

func TestOverlay_MovedFilesAreOutputs(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, want api.ArtifactMethod) {
		a, _ := largeArchive(t, map[string]string{"dist/sub/a": "a", "dist/b": "b", "out/same": "c", "out/mode": "d"})
		a.Copy = setCopy
		store := newFakeStore(t, nil)
		d := withOutputs(definition("mv dist out/dist; rm out/dist/b; chmod +x out/mode"), "out/**")
		r := start(t, asNobodyWith(d, a), withSchedulers(store.URL))
		r.output()
		files := store.index(t).Files
		require.Len(t, files, 1)
		require.Equal(t, "out/dist/sub/a", files[0].Path)
		require.Equal(t, want == api.ArtifactsCopy, r.file("out/dist/sub/a") == "a", "only copies take disk space")
	})
}

// Reproducible archives give all files the same time.
func TestOverlay_ChangesWithTheSameSizeAndTimeAreOutputs(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, _ api.ArtifactMethod) {
		a, _ := largeArchive(t, map[string]string{"result": "1", "new": "2", "old/f": "1", "next/f": "2"})
		a.Copy = setCopy
		store := newFakeStore(t, nil)
		d := withOutputs(definition("rm -r old; mv next old; cp -p new result"), "result", "new", "old/*")
		r := start(t, asNobodyWith(d, a), withSchedulers(store.URL))
		r.output()
		files := store.index(t).Files
		require.Len(t, files, 2)
		require.Equal(t, "old/f result", files[0].Path+" "+files[1].Path)
		require.Equal(t, "2", r.file("result"))
	})
}

// packed returns an archive of the files that a script creates.
func packed(t *testing.T, script string, setCopy *bool) api.Artifact {
	testenv.RequireMounts(t)
	dir := publicTempDir(t)
	pack := exec.Command("sh", "-ec", script+"; tar -cf .app.tar *")
	pack.Dir = dir
	require.NoError(t, pack.Run())
	archive, err := os.ReadFile(dir + "/.app.tar")
	require.NoError(t, err)
	return api.Artifact{URI: "file://" + dir + "/.app.tar", SHA256: digest(archive), Copy: setCopy}
}

func TestOverlay_OutputsFollowLinks(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, _ api.ArtifactMethod) {
		a := packed(t, "mkdir dir; echo x > same; ln -s dir/new report; ln -s same alias; ln -s dir current", setCopy)
		store := newFakeStore(t, nil)
		d := withOutputs(definition("echo new > report; ln -s same own"), "report", "alias", "own", "current/new")
		start(t, asNobodyWith(d, a), withSchedulers(store.URL)).output()
		var got []string
		for _, f := range store.index(t).Files {
			got = append(got, fmt.Sprint(f.Path, " ", f.Size, " ", f.Error))
		}
		require.Equal(t, []string{"current 0 it is a link to a directory", "own 2 ", "report 4 "}, got)
	})
}

func TestOverlay_HardLinksStayLinked(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, want api.ArtifactMethod) {
		a := packed(t, "echo one > a; ln a b", setCopy)
		r := start(t, asNobodyWith(definition("echo two >> a; cat b"), a))
		require.Equal(t, "one\ntwo\n", r.output())
		require.Equal(t, want, r.artifacts().Method)
	})
}

func TestOverlay_LaterArtifactsWin(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, want api.ArtifactMethod) {
		uncached := filepath.Join(publicTempDir(t), "first.tgz")
		first := tarball(t, map[string]string{"d/a": "1", "d/b": "1", "d/c": "1"})
		require.NoError(t, os.WriteFile(uncached, first, 0o644))
		second, _ := largeArchive(t, map[string]string{"d/b": "2", "d/c": "2", "tmp/t": "2"})
		third, _ := largeArchive(t, map[string]string{"d/c": "3", "conf": "3"})
		second.Copy, third.Copy = nil, setCopy
		d := asNobodyWith(definition("cat d/* tmp/t conf"), api.Artifact{URI: "file://" + uncached}, second, third)
		d.Spec.Files = map[string]api.ConfigFile{"conf": {Content: "4"}}
		r := start(t, d)
		require.Equal(t, "12324", r.output())
		require.Equal(t, want, r.artifacts().Method)
	})
}

func TestOverlay_ConflictsFailAsWithCopies(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, map[string]string{"app.bin": "x", "d": "file"})
	inDir, _ := largeArchive(t, map[string]string{"d/inner": "x"})
	overLogs, _ := largeArchive(t, map[string]string{"logs": "x"})
	for message, second := range map[string]api.Artifact{
		"app.bin already exists in the sandbox": writeArtifact(t, 10),
		"d is not a directory":                  inDir,
		"open the logs":                         overLogs,
	} {
		r := start(t, asNobodyWith(definition("true"), a, second))
		require.Contains(t, r.await("FAILED").Message, message)
	}
}

func TestOverlay_IsSeenByAllProcesses(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, map[string]string{"file": "artifact\n"})
	d := withGuest("cat file", api.Sidecar{Command: "cat file; echo guest >> file", OnExit: api.ExitNext})
	d.Spec.Setup = []string{"echo setup >> file"}
	d = withHooks(d, api.Hook{Command: "cat file padding/0"})
	r := start(t, asNobodyWith(d, a))
	require.Equal(t, "artifact\nsetup\nguest\n", r.output())
	require.Equal(t, "artifact\nsetup\nguest\n.", r.file("logs/x/stdout"))
	require.Equal(t, api.ArtifactsOverlay, r.artifacts().Method)
}

func TestOverlay_WritesReachVolumes(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, nil)
	dir := publicTempDir(t)
	r := start(t, asNobodyWith(withVolume("cp padding/0 db/row"), a), option{agent: func(agent *fakeAgent) {
		point := filepath.Join(agent.sandbox, api.VolumeDir("my-db")) // as the isolator filesystem/linux does
		require.NoError(t, os.Mkdir(point, 0o755))
		require.NoError(t, syscall.Mount(dir, point, "", syscall.MS_BIND, ""))
		t.Cleanup(func() { require.NoError(t, syscall.Unmount(point, syscall.MNT_DETACH)) })
	}})
	r.output()
	require.Equal(t, api.ArtifactsOverlay, r.artifacts().Method)
	require.FileExists(t, filepath.Join(dir, api.VolumeData, "row"))
}

func TestOverlay_RunsInOneContainerStartClean(t *testing.T) {
	t.Parallel()
	a, s := largeArchive(t, map[string]string{"file": "clean\n"})
	const command = `cat file; echo dirty > file; grep -c "$(dirname $PWD)/task-1" /proc/self/mountinfo || :`
	r := start(t, asNobodyWith(batch("task-1", command), a))
	require.Equal(t, "TASK_FINISHED", r.awaitEnd("task-1").State)
	r.launchNext(asNobodyWith(batch("task-2", command), a))
	require.Equal(t, "TASK_FINISHED", r.awaitEnd("task-2").State)
	r.shutdown()
	require.Equal(t, "clean\n0\n", r.file("task-2/logs/stdout"), "it has no mount of the first")
	require.EqualValues(t, 1, s.requests.Load())
}

func TestOverlay_SameArchiveTwice(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, map[string]string{"file": "a"})
	b, _ := largeArchive(t, map[string]string{"file": "b"})
	r := start(t, asNobodyWith(definition("cat file"), a, b, a))
	require.Equal(t, "a", r.output())
	require.Equal(t, api.ArtifactsOverlay, r.artifacts().Method, r.artifacts().Reason)
}

func TestOverlay_ArchiveMayHaveTheSandboxsDirectories(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, want api.ArtifactMethod) {
		a := packed(t, "mkdir -m 777 logs tmp; echo kept > logs/.keep", setCopy)
		r := start(t, asNobodyWith(definition("stat -c %a logs tmp; cat logs/.keep"), a))
		require.Equal(t, "777\n777\nkept\n", r.output())
		require.Equal(t, want, r.artifacts().Method)
	})
}

func TestOverlay_FsyncOfAServiceIsReal(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, nil)
	mount := start(t, asNobodyWith(definition(`grep " $PWD " /proc/self/mountinfo`), a)).output()
	require.Contains(t, mount, "overlay")
	require.NotContains(t, mount, "volatile")
}

func TestOverlay_TooManyArtifactsAreCopied(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	d, a := asNobodyWith(definition("ls n* | wc -l")), writeArtifact(t, 1)
	a.Copy = new(false)
	for i := range 300 {
		a.Name = fmt.Sprint("n", i)
		d.Spec.Artifacts = append(d.Spec.Artifacts, a)
	}
	r := start(t, d)
	require.Equal(t, "300\n", r.output())
	require.Equal(t, "the job has too many artifacts for an overlay", r.artifacts().Reason)
	require.False(t, r.artifacts().AgentLimited)
}

func TestOverlay_FallsBackToCopiesOnAnUnfitFileSystem(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, map[string]string{"file": "there"})
	r := start(t, asNobodyWith(definition("cat file"), a), option{agent: func(agent *fakeAgent) {
		require.NoError(t, syscall.Mount("ramfs", agent.sandbox, "ramfs", 0, ""))
		t.Cleanup(func() { require.NoError(t, syscall.Unmount(agent.sandbox, syscall.MNT_DETACH)) })
	}})
	require.Equal(t, "there", r.output())
	got := r.artifacts()
	require.Equal(t, api.ArtifactsCopy, got.Method)
	require.True(t, got.AgentLimited)
	require.Contains(t, got.Reason, "mount an overlay")
}

// Mesos's isolator disk/xfs gives each sandbox a project, whose quota covers the files with its ID.
func TestOverlay_OnXFS(t *testing.T) {
	testtier.Require(t, testtier.All) // needs a loop device
	t.Parallel()
	a, _ := largeArchive(t, map[string]string{"file": "old\n"})
	image, disk := filepath.Join(t.TempDir(), "image"), publicTempDir(t)
	mustRun(t, "mkfs.xfs", "-d", "file,size=320m,name="+image, "-m", "reflink=1")
	mustRun(t, "mount", "-o", "loop", image, disk)
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	project := 0
	settings := map[api.ArtifactMethod]*bool{api.ArtifactsOverlay: new(false), api.ArtifactsReflink: nil}
	for want, setCopy := range settings {
		a.Copy, project = setCopy, project+1
		d := asNobodyWith(definition("echo new >> file; cat file; chmod +x padding/0"), a)
		r := start(t, d, withCache(disk+"/cache"), option{parent: disk, agent: func(agent *fakeAgent) {
			mustRun(t, "xfs_io", "-c", fmt.Sprint("chproj ", project), "-c", "chattr +P", agent.sandbox)
		}})
		require.Equal(t, "old\nnew\n", r.output())
		require.Equal(t, want, r.artifacts().Method, r.artifacts().Reason)
		require.Equal(t, []string{"file"}, remainingFiles(t, r.sandbox))
		require.Equal(t, fmt.Sprintln("projid =", project), mustRun(t, "xfs_io", "-c", "lsproj", r.sandbox+"/file"))
	}
}

func TestOverlay_FallsBackToCopiesWithoutFileTypes(t *testing.T) {
	testtier.Require(t, testtier.All) // needs a loop device
	t.Parallel()
	a, _ := largeArchive(t, nil)
	image, disk := filepath.Join(t.TempDir(), "image"), publicTempDir(t)
	mustRun(t, "mkfs.ext4", "-O", "^filetype", image, "32m")
	mustRun(t, "mount", "-o", "loop", image, disk)
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	r := start(t, asNobodyWith(definition("rm -r padding && echo removed"), a), option{parent: disk})
	require.Equal(t, "removed\n", r.output())
	require.Contains(t, r.artifacts().Reason, "d_type")
}

func mustRun(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(testenv.Program(t, program), args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

package dockerrun

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// BaseImage builds the layer that all scenarios share, from the repository at root.
func BaseImage(t testing.TB, root string) v1.Image {
	programs := program.Busybox(t)
	programs["/bin/probe"] = filepath.Join(t.TempDir(), "probe")
	require.NoError(t, program.Build(root, map[string]string{programs["/bin/probe"]: "./e2e/dockerrun/probe"}))
	var agentFiles strings.Builder
	for path := range strings.FieldsSeq(`/ /etc/hosts /etc/hostname /etc/resolv.conf /tmp /run /dev /dev/shm /dev/mqueue
		/dev/null /dev/urandom /dev/pts /dev/pts/ptmx
		/proc/thread-self/ns/ipc /proc/thread-self/ns/mnt /proc/thread-self/ns/net /proc/thread-self/ns/pid
		/proc/thread-self/ns/uts`) {
		var stat syscall.Stat_t
		if syscall.Stat(path, &stat) == nil {
			fmt.Fprintf(&agentFiles, "%d:%d ", stat.Dev, stat.Ino)
		}
	}
	files := map[string]string{"/agent-files": agentFiles.String()} // which the probe must not change
	return registrytest.Image{Programs: programs, Files: files}.Build(t)
}

// A file is a directory if its path ends in a slash.
type file struct {
	path    string
	mode    int64
	owner   int
	content string
}

const (
	passwd = "root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/srv:/bin/sh\ndb:x:999:999::/nonexistent:/bin/false\n"
	group  = "root:x:0:\nwheel:x:10:root\nstaff:x:50:db,app\naudio:x:63:app\napp:x:1001:\ndb:x:999:\n"
)

func (s *Scenario) chooseImageFiles(seed uint64) {
	s.files = []file{
		{"/bin/", 0o755, 0, ""}, {"/etc/", 0o755, 0, ""}, {"/opt/", 0o755, 0, ""}, {"/run/", 0o755, 0, ""},
		{"/srv/", 0o755, 1000, ""}, {"/app/", 0o777, 0, ""},
		{"/data/", oneOf[int64](s, 0o755, 0o700, 0o2775, 0o1777), oneOf(s, 0, 999, 1000), ""},
		{"/etc/seed", 0o644, 0, fmt.Sprint(seed)}, // Mesos can fail concurrent pulls of one layer
		{"/etc/app.conf", 0o666, 0, "of the image"},
		{"/entrypoint.sh", 0o755, 0, "#!/bin/sh\nexec \"$@\"\n"},
	}
	if !s.rarely() {
		s.files = append(s.files, file{"/etc/passwd", 0o644, 0, passwd}, file{"/etc/group", 0o644, 0, group})
	}
	if !s.rarely() {
		s.files = append(s.files, file{"/tmp/", 0o1777, 0, ""})
		s.files = append(s.files, someOf(s, file{"/tmp/kept", 0o666, 0, "of the image"})...)
	}
	s.files = append(s.files, someOf(s, file{"/data/kept", 0o640, 1000, "of the image"},
		file{"/etc/hosts", 0o644, 0, "127.0.0.8 builder\n"}, file{"/opt/setuid", 0o4755, 0, ""})...)
}

func (s *Scenario) has(path string) bool {
	return slices.ContainsFunc(s.files, func(f file) bool { return f.path == path })
}

// Image adds the scenario's files and configuration to the BaseImage.
func (s *Scenario) Image(t testing.TB, base v1.Image) v1.Image {
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	for _, f := range s.files {
		require.NoError(t, w.WriteHeader(&tar.Header{
			Name: f.path[1:], Mode: f.mode, Uid: f.owner, Gid: f.owner, Size: int64(len(f.content)),
		}))
		_, err := io.WriteString(w, f.content)
		require.NoError(t, err)
	}
	require.NoError(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: "bin/sh", Linkname: "busybox"}))
	if s.has("/filled/db") {
		require.NoError(t, w.WriteHeader(&tar.Header{
			Typeflag: tar.TypeLink, Name: "filled/link", Linkname: "filled/db", Mode: 0o666,
		}))
	}
	require.NoError(t, w.Close())
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(packed.Bytes())), nil
	})
	require.NoError(t, err)
	image, err := mutate.AppendLayers(base, layer)
	require.NoError(t, err)
	image, err = mutate.Config(image, s.Config)
	require.NoError(t, err)
	return image
}

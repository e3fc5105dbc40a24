package executor_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"
)

// containerCall is an agent API call for a nested container.
type containerCall struct {
	ID struct {
		Value  string
		Parent struct{ Value string }
	} `json:"container_id"`
	Command struct {
		Value     string
		Arguments []string
	}
	Resources []struct{ Name string }
	Container struct {
		Linux struct {
			ShareCgroups *bool `json:"share_cgroups"`
		} `json:"linux_info"`
		Mesos struct {
			Image struct{ Docker struct{ Name string } }
		}
		Volumes []struct {
			Path   string `json:"container_path"`
			Source struct {
				Sandbox struct{ Type, Path string } `json:"sandbox_path"`
			}
		}
	}
}

type containerCalls struct {
	Launch    *containerCall `json:"launch_nested_container"`
	LaunchAny *containerCall `json:"launch_container"`
	Wait      *containerCall `json:"wait_nested_container"`
	Kill      *containerCall `json:"kill_nested_container"`
	Remove    *containerCall `json:"remove_nested_container"`
}

func (c *containerCalls) call() *containerCall {
	for _, call := range []*containerCall{c.Launch, c.LaunchAny, c.Wait, c.Kill, c.Remove} {
		if call != nil {
			return call
		}
	}
	return nil
}

// fakeContainer has this machine's programs, and the name of its image in the file /image.
type fakeContainer struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// makeContainer sets up the same mounts as Mesos, and becomes the container's first process.
const makeContainer = `set -e
mount --bind "$1" "$1"; cd "$1"; sandbox="$2"; volume=".$3"; shift 3
for dir in bin lib lib64; do
	if [ -L /$dir ]; then cp -P /$dir $dir; elif [ -d /$dir ]; then mkdir $dir; mount --rbind /$dir $dir; fi
done
mkdir -p usr proc dev tmp "$volume"
mount --rbind /usr usr; mount --rbind /dev dev; mount -t proc proc proc; mount --bind "$sandbox" "$volume"
mkdir old; pivot_root . old; umount -l /old; exec "$@"`

func (a *fakeAgent) serveContainer(w http.ResponseWriter, req *http.Request, name string, call *containerCall) {
	if call.ID.Parent.Value != "container-1" {
		a.fail("%s of %+v", name, call.ID)
	}
	a.mu.Lock()
	c, exists := a.containers[call.ID.Value]
	isFirst := a.calls[name] == 1
	a.mu.Unlock()
	launches, share := strings.HasPrefix(name, "LAUNCH_"), call.Container.Linux.ShareCgroups
	switch {
	case name == "LAUNCH_NESTED_CONTAINER" && a.pulls != nil:
		close(a.pulls)
		<-a.pulled
	case launches && isFirst && a.breaksFirstLaunch:
		a.change(func() { a.containers[call.ID.Value] = nil })
		panic(http.ErrAbortHandler)
	case launches && exists:
		w.WriteHeader(http.StatusAccepted)
	case launches && a.cgroups2 && (share == nil || *share):
		http.Error(w, "Collect failed: Failed to prepare controllers: Unknown container", http.StatusBadRequest)
	case launches && a.cgroups2 && (name != "LAUNCH_CONTAINER" || len(call.Resources) < 2):
		http.Error(w, "Failed to update controllers: No memory resources requested", http.StatusBadRequest)
	case launches:
		c = a.startContainer(call)
		a.change(func() { a.containers[call.ID.Value] = c })
	case name == "REMOVE_NESTED_CONTAINER":
		a.change(func() { delete(a.containers, call.ID.Value) })
	case c == nil:
		http.Error(w, "Container cannot be found", http.StatusNotFound)
	case name == "KILL_NESTED_CONTAINER":
		_ = c.cmd.Process.Kill()
	case name == "WAIT_NESTED_CONTAINER":
		select {
		case <-c.done:
		case <-req.Context().Done():
		}
	}
}

func (a *fakeAgent) startContainer(call *containerCall) *fakeContainer {
	root := publicTempDir(a.t)
	require.NoError(a.t,
		os.WriteFile(filepath.Join(root, "image"), []byte(call.Container.Mesos.Image.Docker.Name+"\n"), 0o644))
	v := call.Container.Volumes[0]
	if v.Source.Sandbox.Type != "PARENT" {
		a.fail("volume %+v", v)
	}
	args := append([]string{"--mount", "--propagation", "private", "sh", "-c", makeContainer, "sh", root,
		filepath.Join(a.sandbox, v.Source.Sandbox.Path), v.Path,
		call.Command.Value}, call.Command.Arguments[1:]...)
	c := &fakeContainer{exec.Command("unshare", args...), make(chan struct{})}
	// The file that make test names is not in the container.
	c.cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0")
	c.cmd.Stderr, c.cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setsid: true}
	require.NoError(a.t, c.cmd.Start())
	go func() {
		defer close(c.done)
		_ = c.cmd.Wait()
	}()
	a.t.Cleanup(func() { _ = c.cmd.Process.Kill(); <-c.done })
	return c
}

// containerCount returns how many containers the executor has not removed.
func (a *fakeAgent) containerCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.containers)
}

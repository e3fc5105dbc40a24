package executor

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// containerSetup is the result of preparing the executor's container, which happens before any job code runs.
type containerSetup struct {
	done bool
	err  error // if not nil, no task can run in the container

	cache        *os.File    // the hidden mount with the agent's cache
	cacheDir     string      // path of the cache for this process, "" without one
	cacheErr     error       // why there is none, if it was to be mounted
	layers       *layerStore // nil unless the executor is root
	hasOverlays  bool        // runs can get one
	nameFiles    rootfs.NameFileVersions
	certificates string // CA bundle added to the image; "" if the image has its own
	address      string // in a bridge network; "" in other networks

	// For an overlay with artifacts, a thread has a mount namespace in which the cache is not hidden.
	cacheThread    *process.Thread
	cacheThreadErr error  // why there is none
	cacheInThread  string // the path of the cache there

	guestCgroups atomic.Bool // guests need agent.Container.OwnCgroups
}

// prepareOnce prepares the container on the first call. The image is untrusted, but none of its code has run yet.
// All tasks of an executor belong to one deploy, so the first definition holds for all.
func (s *containerSetup) prepareOnce(c Config, sandbox string, d *api.Definition, wantsOverlay bool) error {
	if !s.done {
		s.done, s.err = true, s.prepare(c, sandbox, d, wantsOverlay)
	}
	return s.err
}

func (s *containerSetup) prepare(c Config, sandbox string, d *api.Definition, wantsOverlay bool) (err error) {
	if err := verifyProgram(c.ProgramDigest); err != nil {
		return err
	}
	if err := s.narrowCacheMount(&c, sandbox); err != nil {
		return err
	}
	hideInheritedFiles()
	if c.InDocker {
		if err := c.prepareDocker(sandbox, d); err != nil {
			return err
		}
	}
	if d.Spec.NetworkMode() == api.NetworkBridge {
		s.address, err = c.prepareBridge(&d.Spec)
		if err != nil {
			return err
		}
	}
	if os.Getuid() != 0 {
		return nil
	}
	s.layers, err = openLayerStore(sandbox)
	if err != nil {
		return err
	}
	if wantsOverlay {
		if err := s.layers.checkOverlay(&d.Spec); err != nil {
			logNoOverlay(err)
		} else {
			s.hasOverlays = true
		}
	}
	if err := s.protect(c, &d.Spec); err != nil {
		return err
	}
	if !c.InDocker {
		rootfs.AddDockerDefaults(d.Image.Volumes)
		s.nameFiles = rootfs.StatNameFiles()
	}
	return s.addCertificates()
}

// hideInheritedFiles keeps tasks from getting the descriptors that the agent has left open.
func hideInheritedFiles() {
	entries, _ := os.ReadDir("/proc/self/fd") // without /proc, no task starts
	for _, e := range entries {
		if fd, _ := strconv.Atoi(e.Name()); fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
}

// protect puts the cgroups and the agent's cache out of the reach of tasks.
func (s *containerSetup) protect(c Config, spec *api.Spec) (err error) {
	if !spec.Privileged { // such a task may run containers itself
		if err := rootfs.ProtectCgroups(process.TaskCgroup); err != nil {
			return err
		}
	}
	if c.ContainerCacheDir == "" {
		return nil
	}
	if len(spec.Artifacts) > 0 {
		s.cacheThread, s.cacheThreadErr = process.NewThread(func() (err error) {
			s.cacheInThread, err = rootfs.KeepMount(c.ContainerCacheDir)
			return err
		})
	}
	s.cacheDir, s.cache, err = rootfs.Hide(c.ContainerCacheDir)
	return err
}

// narrowCacheMount leaves only the cache mounted. Until an agent has one, the scheduler mounts a directory above it.
func (s *containerSetup) narrowCacheMount(c *Config, sandbox string) error {
	mount := filepath.Join(sandbox, cacheMount)
	inMount := strings.TrimPrefix(c.ContainerCacheDir, mount)
	if inMount == "" {
		return nil
	}
	cache, err := rootfs.MakeDirIn(mount, inMount)
	if err != nil {
		s.cacheErr, c.ContainerCacheDir = err, ""
		return rootfs.RemoveMount(mount)
	}
	defer cache.Close()
	c.ContainerCacheDir = mount
	return rootfs.ReplaceMount(mount, cache)
}

// addCertificates adds CA certificates if the image has none, also for the executor's own downloads.
func (s *containerSetup) addCertificates() (err error) {
	s.certificates, err = rootfs.EnsureCABundle()
	if err != nil {
		log.Print(err)
	}
	if s.certificates == "" {
		return nil
	}
	return os.Setenv("SSL_CERT_FILE", s.certificates)
}

// cacheMount is where the scheduler mounts the agent's cache, below the sandbox.
const cacheMount = ".perigee-cache"

// verifyProgram checks this program's SHA-256. Without an image, a shell does so before starting the executor.
func verifyProgram(digest string) error {
	if digest == "" {
		return nil
	}
	got, err := fileDigest(selfProgram)
	if err != nil {
		return err
	}
	if got != digest {
		return fmt.Errorf("perigee-executor does not run the task: its SHA-256 is %s, expected %s", got, digest)
	}
	return nil
}

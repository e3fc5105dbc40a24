package executor

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// This file makes a Docker container look like one of Mesos's own containerizer.

// dropImageSettings removes the variables with which an image's ENV would change how the executor reaches its agent and
// the schedulers. Tasks get them from their definition. If Go's runtime has already read one, the program restarts.
func dropImageSettings() error {
	unset := func(names ...string) (found bool) {
		for _, name := range names {
			found = found || os.Getenv(name) != ""
			_ = os.Unsetenv(name) // cannot fail on Linux
		}
		return found
	}
	unset("SSL_ENABLED", "SSL_CA_FILE", "SSL_CERT_FILE", "SSL_CERT_DIR")
	if !unset("GODEBUG", "GOMEMLIMIT", "GOTRACEBACK") {
		return nil
	}
	err := syscall.Exec(os.Args[0], os.Args, os.Environ())
	return fmt.Errorf("restart without the image's settings for Go: %w", err)
}

// startInDocker does what must not wait for the first task.
func (c Config) startInDocker() {
	_ = removeRegistryLogin(c.Agent.Sandbox) // prepareDocker retries, and fails the task
	if err := rootfs.UnlockMemoryCgroup(); err != nil {
		log.Printf("make the memory cgroup writable: %v", err)
	}
}

// removeRegistryLogin deletes the login with which Docker has pulled the image.
func removeRegistryLogin(sandbox string) error {
	if err := os.RemoveAll(filepath.Join(sandbox, ".docker")); err != nil {
		return fmt.Errorf("remove the registry's login from the sandbox: %w", err)
	}
	return nil
}

// prepareDocker does what depends on the image's settings, which arrive with the first task.
func (c Config) prepareDocker(sandbox string, d *api.Definition) error {
	hostVolumes := []string{sandbox, filepath.Join(sandbox, cacheMount), filepath.Join(sandbox, layerMount)}
	for _, v := range d.Spec.Volumes {
		if v.Host != "" {
			hostVolumes = append(hostVolumes, v.Path)
		}
	}
	if err := rootfs.RemovePlaceholders(d.Image.Volumes, hostVolumes); err != nil {
		return err
	}
	for _, name := range proxyVariables { // Go reads them at the first download
		if os.Getenv(name) == d.Image.Env[name] {
			_ = os.Unsetenv(name) // cannot fail on Linux
		}
	}
	return errors.Join(c.SetProxies(), removeRegistryLogin(sandbox))
}

package executor

import (
	"errors"
	"fmt"
	"log"
	"maps"
	"os"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

var errNeedsRoot = errors.New("needs executors that run as root: see mesos.user in the scheduler's configuration")

// checkSettings returns an error if the job has a setting that this executor cannot apply.
func (t *task) checkSettings() error {
	spec := &t.definition.Spec
	setting := ""
	switch {
	case (spec.Privileged || len(spec.Devices) > 0) && !t.config.InDocker:
		return errors.New("privileged and devices need Docker, but Mesos's own containerizer has started the task")
	case spec.ShmSize != 0 && hasVolume(spec, rootfs.SharedMemoryDir):
		return errors.New("shm_size cannot apply to the volume at /dev/shm: remove one of them")
	case os.Getuid() == 0:
		return nil
	case spec.Network == api.NetworkNone:
		setting = "network: none"
	case spec.ReadOnlyRoot:
		setting = "read_only_root"
	case spec.ShmSize != 0:
		setting = "shm_size"
	case len(spec.ExtraHosts) > 0:
		setting = "extra_hosts"
	case len(spec.Capabilities) > 0:
		setting = "capabilities"
	case len(spec.DropCapabilities) > 0:
		setting = "drop_capabilities"
	case spec.Hostname != "":
		setting = "hostname"
	case spec.DNS != nil:
		setting = "dns"
	default:
		return nil
	}
	return fmt.Errorf("%s %w", setting, errNeedsRoot)
}

// isolate prepares the capabilities, resource limits and network of the task's processes.
func (t *task) isolate() (err error) {
	spec := &t.definition.Spec
	t.isolation.Capabilities, err = capabilities(spec)
	if err != nil {
		return err
	}
	ulimits := maps.Clone(spec.Ulimits)
	if _, ok := ulimits["core"]; ok && spec.HasCredentials() {
		log.Print("ulimits.core does not apply: a task with secrets makes no core dumps")
		delete(ulimits, "core")
	}
	t.isolation.Rlimits, err = process.Rlimits(ulimits)
	if err != nil || spec.Network != api.NetworkNone {
		return err
	}
	t.isolation.Network, err = process.NewNetwork()
	if err != nil {
		return fmt.Errorf("network: none is not possible on this agent: %w; "+
			"its executors need CAP_SYS_ADMIN and CAP_NET_ADMIN", err)
	}
	return nil
}

func capabilities(spec *api.Spec) (set process.Capabilities, err error) {
	if spec.Privileged {
		return process.AllCapabilities, nil
	}
	set = process.DefaultCapabilities
	for _, text := range spec.DropCapabilities {
		if _, number := api.ParseCapability(text); number >= 0 {
			set &^= 1 << number
		} else { // ALL
			set = 0
		}
	}
	for _, text := range spec.Capabilities {
		_, number := api.ParseCapability(text)
		if !process.CanGrant(number) {
			return 0, fmt.Errorf("capability %s is not available on this agent: "+
				"check its kernel, its own capabilities and its --bounding_capabilities", text)
		}
		set |= 1 << number
	}
	return set, nil
}

// protectRoot makes the image read-only, if the job asks for it.
func (t *task) protectRoot() error {
	if !t.definition.Spec.ReadOnlyRoot || t.definition.Image == nil {
		return nil
	}
	if err := rootfs.KeepWritable("/tmp"); err != nil {
		return fmt.Errorf("read_only_root: keep /tmp writable: %w", err)
	}
	if err := rootfs.MakeReadOnly(); err != nil {
		return fmt.Errorf("read_only_root: %w", err)
	}
	return nil
}

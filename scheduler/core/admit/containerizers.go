package admit

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// ContainerizersFor returns the containerizers that may run the image of a new deploy, the preferred one first. current
// has the image settings of the job's current deploy, and is nil if that has no image.
//
// A deploy without a list runs on Mesos's own containerizer. Its successors have none either, so that no job moves to
// Docker until it needs Docker or names it.
func (p *Policy) ContainerizersFor(spec *api.Spec, image, current *api.ImageConfig) []api.Containerizer {
	usable := slices.DeleteFunc(slices.Clone(p.EnabledContainerizers()), func(c api.Containerizer) bool {
		return p.obstacle(c, spec, image) != ""
	})
	if current != nil && len(current.Containerizers) == 0 && slices.Contains(usable, api.ContainerizerMesos) {
		return nil
	}
	if len(p.Containerizers) == 0 && spec.NetworkMode() == api.NetworkBridge {
		slices.Reverse(usable) // where Docker runs, its firewall rules drop the traffic of other bridges
	}
	return usable
}

// EnabledContainerizers returns the operator's list, or the default. In Docker, executors are always root, so operators
// who have chosen another user must opt in.
func (p *Policy) EnabledContainerizers() []api.Containerizer {
	switch {
	case len(p.Containerizers) > 0:
		return p.Containerizers
	case p.hasRootExecutors():
		return placement.AllContainerizers
	}
	return []api.Containerizer{api.ContainerizerMesos}
}

// obstacle returns why a containerizer cannot run a job, and the alternative, as a predicate; "" if it can.
func (p *Policy) obstacle(c api.Containerizer, spec *api.Spec, image *api.ImageConfig) string {
	switch withNetwork := p.networkContainerizers(spec); {
	case len(withNetwork) > 0 && !slices.Contains(withNetwork, c):
		return fmt.Sprintf("does not have the network %s (see images.networks)", spec.NetworkName)
	case spec.Containerizer != "" && spec.Containerizer != c:
		return fmt.Sprintf("is ruled out by containerizer: %s", spec.Containerizer)
	case !slices.Contains(p.EnabledContainerizers(), c):
		return "is not enabled (an operator can add it to images.containerizers)"
	case c == api.ContainerizerDocker:
		return dockerObstacle(spec)
	}
	return p.mesosObstacle(spec, image)
}

func dockerObstacle(spec *api.Spec) string {
	switch guests := spec.Guests(); {
	case len(guests) > 0:
		return fmt.Sprintf("has no nested containers for %s (put the program into the job's image or an artifact)",
			guests[0].Path)
	case spec.LargestNeeds().GPUs > 0:
		return "cannot give GPUs to a task"
	}
	return ""
}

func (p *Policy) mesosObstacle(spec *api.Spec, image *api.ImageConfig) string {
	for _, process := range spec.InImages() {
		config := image
		if process.Name != api.MainProcess {
			config = image.Processes[process.Name]
		}
		if config != nil && config.NotForMesos != "" {
			name, _, _ := strings.Cut(*process.Image, "@")
			return fmt.Sprintf("cannot read %s, which %s (an operator can set images.mirror, which converts it)",
				name, config.NotForMesos)
		}
	}
	switch {
	case spec.Privileged || len(spec.Devices) > 0:
		return "supports neither devices nor privileged (it does support capabilities)"
	case spec.NetworkMode() == api.NetworkBridge && spec.NetworkName == "" && p.CNINetwork == "":
		return "maps ports only in a CNI network (an operator can set images.cni_network, or the program can " +
			"listen on an assigned port)"
	case !p.hasRootExecutors() && needsRootExecutor(spec):
		return fmt.Sprintf("runs executors as %s (mesos.user), but only root can apply network: none, "+
			"read_only_root, shm_size, extra_hosts, hostname, dns, capabilities, owner, same_as, "+
			"and files with absolute paths", p.ExecutorUser)
	}
	return ""
}

func needsRootExecutor(s *api.Spec) bool {
	return s.Network == api.NetworkNone || s.ReadOnlyRoot || s.ShmSize != 0 ||
		s.Hostname != "" || s.DNS != nil || hasOwners(s) || hasVolumeAliases(s) ||
		len(s.ExtraHosts)+len(s.Capabilities) > 0 || slices.ContainsFunc(slices.Collect(maps.Keys(s.Files)), path.IsAbs)
}

// runnableImages requires a containerizer that can run a unit. One that no agent has does not count if agents have the
// other, unless the job names it: such agents may be about to join.
func runnableImages(c *checker, u *Unit) []api.ProblemField {
	if !u.Spec.NeedsImages() {
		return nil
	}
	image := u.ImageConfig
	var obstacles []string
	for _, containerizer := range placement.AllContainerizers {
		obstacle := c.policy.obstacle(containerizer, u.Spec, image)
		if obstacle == "" && u.Spec.Containerizer == "" && slices.Equal(c.absentContainerizers(),
			[]api.Containerizer{containerizer}) {
			obstacle = "runs images on no agent (`perigee doctor` says what agents lack)"
		}
		if obstacle == "" {
			return nil
		}
		obstacles = append(obstacles, fmt.Sprintf("the %s containerizer %s", containerizer, obstacle))
	}
	first := u.Spec.InImages()[0]
	return problem(first.Path, *first.Image, "cannot run here: %s", strings.Join(obstacles, "; "))
}

// absentContainerizers returns those that no agent has.
func (c *checker) absentContainerizers() []api.Containerizer {
	if c.absent == nil {
		c.absent = slices.DeleteFunc(slices.Clone(placement.AllContainerizers), func(x api.Containerizer) bool {
			return !c.cluster.LacksContainerizer(x)
		})
	}
	return c.absent
}

func hasVolumeAliases(s *api.Spec) bool {
	return slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return v.SameAs != "" })
}

func hasOwners(s *api.Spec) bool {
	return hasValue(s.Files, func(f api.ConfigFile) bool { return f.Owner != "" }) ||
		hasValue(s.Secrets, func(ref api.Secret) bool { return ref.Owner != "" })
}

func hasValue[V any](m map[string]V, matches func(V) bool) bool {
	for _, v := range m {
		if matches(v) {
			return true
		}
	}
	return false
}

package mesos

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// imageSupport derives from an agent's flags how it runs container images.
func imageSupport(flags map[string]string, q flagsQuery) placement.Images {
	lists := func(flag, item string) bool {
		return slices.Contains(strings.Split(strings.ToLower(flags[flag]), ","), item)
	}
	running := placement.Support{Run: true, Bridge: true}
	if listensOnLoopback(flags, q.url) {
		running.Bridge, running.Lacks = false, "needs an --ip other than loopback, which bridge networks cannot reach"
	}
	images := placement.Images{Mesos: running, Docker: running}
	if !lists("containerizers", "docker") {
		images.Docker = placement.Support{Lacks: "needs docker in --containerizers to run images with Docker"}
	}
	switch {
	case flags["containerizers"] != "" && !lists("containerizers", "mesos"):
		images.Mesos = placement.Support{Lacks: "needs mesos in --containerizers"}
		images.DockerOnly = true
	case !lists("image_providers", "docker"): // with it, an agent starts only if the other flags are set too
		images.Mesos = placement.Support{Lacks: "needs the flags --image_providers=docker, --launcher=linux and " +
			"--isolation=filesystem/linux,docker/runtime,… to run container images without Docker"}
	case readsOnlyOldManifests(q.version):
		images.Mesos = placement.Support{
			Lacks: "runs Mesos " + q.version + ", which cannot read the manifests of today's images: 1.8 and later can",
		}
	case flags["network_cni_config_dir"] == "":
		images.Mesos.Bridge = false
		images.Mesos.Lacks = "needs --network_cni_config_dir and --network_cni_plugins_dir to map ports without Docker"
	}
	return images
}

// lacksCpuset reports whether an agent limits memory with cgroups v1, but mounts no cpuset hierarchy in images. No flag
// tells the version of cgroups, but v2 needs the cpu controller in --agent_subsystems.
func lacksCpuset(flags map[string]string) bool {
	has := func(isolator string) bool { return slices.Contains(strings.Split(flags["isolation"], ","), isolator) }
	mayBeV2 := slices.Contains(strings.Split(flags["agent_subsystems"], ","), "cpu")
	return has("cgroups/mem") && !has("cgroups/cpuset") && !has("cgroups/all") && !mayBeV2
}

// configurationOf returns a digest of an agent's version, and of the flags that decide how it runs containers.
func configurationOf(flags map[string]string, version string) string {
	values := []string{version}
	for _, name := range []string{
		"acls", "agent_subsystems", "authenticate_http_executors", "authenticate_http_readwrite",
		"bounding_capabilities", "cgroups_limit_swap", "containerizers", "docker", "docker_socket",
		"effective_capabilities", "image_providers", "image_provisioner_backend", "isolation", "launcher",
		"switch_user",
	} {
		values = append(values, flags[name])
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(values, "\x00"))))
}

// listensOnLoopback reports whether an agent gives its executors a loopback address.
func listensOnLoopback(flags map[string]string, agentURL string) bool {
	host := ""
	if u, err := url.Parse(agentURL); err == nil {
		host = u.Hostname()
	}
	return net.ParseIP(cmp.Or(flags["advertise_ip"], flags["ip"], host)).IsLoopback()
}

// readsOnlyOldManifests reports whether a version of Mesos lacks support for Docker's manifests of version 2,
// schema 2. It came with 1.8.0, and with 1.7.3. Every release of clusterd reports 1.11.0.
func readsOnlyOldManifests(version string) bool {
	var major, minor, patch int
	if n, _ := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); n < 2 || major != 1 {
		return false
	}
	return minor < 7 || minor == 7 && patch < 3
}

package resolve

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// dockerWarnings describes what fails with Docker 29. It is not rejected, since older versions run it, and agents do
// not report theirs.
func dockerWarnings(spec *api.Spec, image *api.ImageConfig) (warnings []string) {
	if !hasDocker(image.Containerizers) {
		return nil
	}
	if strings.Contains(spec.NetworkName, ".") {
		warnings = append(warnings, fmt.Sprintf("network_name %s has a dot: with Docker 29 or later, a Mesos agent "+
			"cannot restart while it has a container in that network, so use a network without a dot", spec.NetworkName))
	}
	if prefersDocker := image.Containerizers[0] == api.ContainerizerDocker; prefersDocker && len(image.Env) == 0 {
		name, _, _ := strings.Cut(spec.Image, "@")
		warnings = append(warnings, name+" has no ENV, so it does not start with Docker 29 or later: add one to the image")
	}
	return warnings
}

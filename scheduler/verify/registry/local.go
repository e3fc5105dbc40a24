package registry

import (
	"context"
	"encoding/json"
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/perigee-sched/perigee/api"
)

// InLocalEngine is api.ImageConfig.NotForMesos for an image that came from no registry.
const InLocalEngine = "is in the local Docker engine"

// localImage is the output of `docker image inspect`.
type localImage struct {
	ID, OS, Architecture string
	Config               v1.Config
}

// findLocal returns nil if there is no local engine, or it lacks the image.
func (c *Client) findLocal(ctx context.Context, image string) (found *localImage, err error) {
	if c.Local == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	text, err := c.Local(ctx, image)
	if err == nil && text != nil {
		err = json.Unmarshal(text, &found)
	}
	if err != nil {
		return nil, &Error{Down: true, Message: fmt.Sprintf("cannot look up %s in the Docker engine: %v", image, err)}
	}
	return found, nil
}

// ResolveLocal is Resolve for an image of the local Docker engine, whose ID stands for the digest. The name is "" if
// there is no such image.
func (c *Client) ResolveLocal(ctx context.Context, spec *api.Spec) (string, *api.ImageConfig, error) {
	r, err := parseReference(spec.Image)
	if err != nil {
		return "", nil, err
	}
	found, err := c.findLocal(ctx, spec.Image)
	if found == nil {
		return "", nil, err
	}
	if found.OS != "linux" || found.Architecture != c.Architecture {
		return "", nil, c.architectureError(r, []string{found.OS + "/" + found.Architecture})
	}
	config, err := imageSettings(r, found.Config)
	if err != nil {
		return "", nil, err
	}
	config.NotForMesos = InLocalEngine
	return r.pinned(found.ID), config, r.checkStartable(spec, config)
}

package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
)

// An image that was never pushed has no digest, so `perigee dev` pins it as NAME@ID. Docker does not know such names:
// the image gets the tag perigee-dev:ID, which also keeps it when a rebuild takes its own tag.

func pinTag(id string) string { return "perigee-dev:" + strings.TrimPrefix(id, "sha256:") }

// Pin pins an image of the engine, and returns the output of `docker image inspect` for it, or nil if there is no such
// image. A name with a digest matches only a pinned image.
func (c Client) Pin(ctx context.Context, image string) ([]byte, error) {
	if _, id, ok := strings.Cut(image, "@"); ok {
		image = pinTag(id)
	}
	out, err := output(c.Command(ctx, "image", "inspect", "--format={{json .}}", "--", image))
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "no such image") {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var found struct{ ID string }
	if err := json.Unmarshal([]byte(out), &found); err != nil {
		return nil, fmt.Errorf("inspect %s: %w", image, err)
	}
	return []byte(out), c.run(ctx, "tag", found.ID, pinTag(found.ID))
}

// LocalName returns the engine's name for a pinned image, and any other name as it is.
func (c Client) LocalName(ctx context.Context, image string) string {
	_, id, ok := strings.Cut(image, "@")
	if ok && c.run(ctx, "image", "inspect", pinTag(id)) == nil {
		return pinTag(id)
	}
	return image
}

package registry

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// fetchImage reads and validates the image with a digest. If the digest names an index, it selects the image for the
// agents' architecture.
func (c *Client) fetchImage(
	ctx context.Context, p *remote.Puller, r *reference, digest string,
) (found resolvedImage, err error) {
	d, err := p.Get(ctx, r.repository.Digest(digest))
	if err != nil {
		return found, err
	}
	index := ""
	if d.MediaType.IsIndex() {
		index = digest
		if digest, err = c.selectPlatform(r, d.Manifest); err != nil {
			return found, err
		}
		if d, err = p.Get(ctx, r.repository.Digest(digest)); err != nil {
			return found, err
		}
	}
	manifest, err := parseManifest(r, d)
	if err != nil {
		return found, err
	}
	image, err := d.Image()
	if err != nil {
		return found, err
	}
	configFile, err := image.ConfigFile()
	if err != nil {
		return found, err
	}
	if configFile.OS != "linux" || configFile.Architecture != c.Architecture {
		return found, c.architectureError(r, []string{configFile.OS + "/" + configFile.Architecture})
	}
	found.config, err = imageSettings(r, configFile.Config)
	if err != nil {
		return found, err
	}
	found.digest, found.config.Index, found.config.NotForMesos = digest, index, whyNotForMesos(d.MediaType, manifest)
	return found, nil
}

// selectPlatform returns the digest of the image in an index that agents can run. Of several CPU variants, it
// selects the lowest, since agents may lack newer instructions.
func (c *Client) selectPlatform(r *reference, manifest []byte) (digest string, err error) {
	index, err := v1.ParseIndexManifest(bytes.NewReader(manifest))
	if err != nil {
		return "", err
	}
	var platforms []string
	var usable []v1.Descriptor
	for _, m := range index.Manifests {
		if m.Platform == nil || m.Platform.OS == "unknown" { // a signature or the like
			continue
		}
		if m.Platform.OS == "linux" && m.Platform.Architecture == c.Architecture {
			usable = append(usable, m)
		}
		platforms = append(platforms, m.Platform.OS+"/"+m.Platform.Architecture)
	}
	if len(usable) == 0 {
		return "", c.architectureError(r, platforms)
	}
	baseline := map[string]string{"amd64": "v1", "arm64": "v8"}[c.Architecture]
	return slices.MinFunc(usable, func(a, b v1.Descriptor) int {
		return cmp.Compare(cmp.Or(a.Platform.Variant, baseline), cmp.Or(b.Platform.Variant, baseline))
	}).Digest.String(), nil
}

func (c *Client) architectureError(r *reference, platforms []string) error {
	slices.Sort(platforms)
	return errorf("%s is for %s, and the agents are linux/%s: build it for them, "+
		"with `docker buildx build --platform linux/%s …`",
		r, cmp.Or(strings.Join(slices.Compact(platforms), ", "), "an unspecified platform"),
		c.Architecture, c.Architecture)
}

// parseManifest returns an error for a manifest that no containerizer can run.
func parseManifest(r *reference, d *remote.Descriptor) (*v1.Manifest, error) {
	if !d.MediaType.IsImage() {
		return nil, errorf("%s has a manifest of type %s, and agents read only OCI's and Docker's schema 2: "+
			"push it again with a current tool", r, d.MediaType)
	}
	m, err := v1.ParseManifest(bytes.NewReader(d.Manifest))
	switch {
	case err != nil:
		return nil, err
	case !m.Config.MediaType.IsConfig() && d.MediaType == types.OCIManifestSchema1:
		return nil, errorf("%s is not a container image, but an artifact of type %s: correct the name",
			r, m.Config.MediaType)
	case len(m.Layers) == 0:
		return nil, errorf("%s has no files, and Mesos does not run an empty image", r)
	}
	for _, layer := range m.Layers {
		switch {
		case !layer.MediaType.IsDistributable():
			return nil, errorf("%s has files that are not in the registry (%s), where Mesos looks for them: "+
				"build it from another base image", r, layer.MediaType)
		case !layerType().MatchString(string(layer.MediaType)):
			return nil, errorf("%s has a layer of type %s, which agents cannot unpack: "+
				"build it with tar layers that are plain, or compressed with gzip or zstd", r, layer.MediaType)
		}
	}
	return m, nil
}

var layerType = lazyregexp.New(
	`^application/vnd\.(oci\.image\.layer\.v1|docker\.image\.rootfs\.diff)\.tar([.+](gzip|zstd))?$`)

// whyNotForMesos returns api.ImageConfig.NotForMesos for a manifest and its Content-Type.
func whyNotForMesos(contentType types.MediaType, m *v1.Manifest) string {
	isZstd := func(layer v1.Descriptor) bool { return strings.HasSuffix(string(layer.MediaType), "zstd") }
	switch {
	case slices.ContainsFunc(m.Layers, isZstd): // first, because converting only the manifest would not help
		return "is compressed with zstd"
	case contentType == types.OCIManifestSchema1:
		return "has an OCI manifest"
	case m.MediaType != types.DockerManifestSchema2:
		return "has a manifest without its type"
	}
	return ""
}

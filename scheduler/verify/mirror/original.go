package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

const (
	maxLayers      = 256
	maxConfigBytes = 4 << 20
	// maxLayerBytes limits a layer, both compressed and unpacked.
	maxLayerBytes = 64 << 30
	// emptyDiffID is the digest of an empty tar archive, which builders add for instructions that change no files.
	emptyDiffID = "5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef"
)

var errTooLarge = &Error{Problem: fmt.Sprintf("it has a layer of more than %d GiB", maxLayerBytes>>30),
	Advice: "split the layer, or move its data to a volume"}

// original is an image whose manifest and configuration match their digests.
type original struct {
	config []byte
	layers []layer
}

// layer holds an image's claims about one of its layers.
type layer struct {
	digest v1.Hash
	size   int64
	diffID v1.Hash // digest of the uncompressed archive
	// repeat counts the earlier layers of the image with the same content. Mesos applies each digest only at its first
	// position (registry_puller.cpp), so a repeated layer needs a digest of its own to override the layers in between.
	repeat int
}

// receiptTag covers all claims, so that a receipt vouches for no claim that was not verified.
func (l layer) receiptTag() string {
	return "layer-" + digestOf(fmt.Appendf(nil, "%s %d %s %d", l.digest, l.size, l.diffID, l.repeat)).Hex
}

func digestOf(content []byte) v1.Hash {
	return v1.Hash{Algorithm: "sha256", Hex: fmt.Sprintf("%x", sha256.Sum256(content))}
}

func readOriginal(ctx context.Context, source *registry.Repository, digest string) (o original, err error) {
	text, err := source.Manifest(ctx, digest)
	if err != nil {
		return o, err
	}
	if digestOf(text).String() != digest {
		return o, corruptf("its manifest does not match its digest")
	}
	manifest, err := v1.ParseManifest(bytes.NewReader(text))
	if err != nil {
		return o, err
	}
	body, err := source.Blob(ctx, manifest.Config.Digest.String())
	if err != nil {
		return o, err
	}
	defer body.Close()
	o.config, err = io.ReadAll(io.LimitReader(body, maxConfigBytes))
	if err != nil {
		return o, err
	}
	if digestOf(o.config) != manifest.Config.Digest {
		return o, corruptf("its configuration does not match its digest")
	}
	config, err := v1.ParseConfigFile(bytes.NewReader(o.config))
	if err == nil {
		o.layers, err = layersOf(manifest.Layers, config.RootFS.DiffIDs)
	}
	return o, err
}

func layersOf(blobs []v1.Descriptor, diffIDs []v1.Hash) (layers []layer, err error) {
	if len(blobs) > maxLayers {
		return nil, &Error{Problem: fmt.Sprintf("it has %d layers, and at most %d are allowed", len(blobs), maxLayers),
			Advice: "merge some of them"}
	}
	if len(blobs) != len(diffIDs) {
		return nil, corruptf("its manifest lists %d layers, and its configuration %d", len(blobs), len(diffIDs))
	}
	seen := map[v1.Hash]int{}
	for i, blob := range blobs {
		if blob.Size > maxLayerBytes {
			return nil, errTooLarge
		}
		layers = append(layers, layer{blob.Digest, blob.Size, diffIDs[i], seen[diffIDs[i]]})
		if diffIDs[i].Hex != emptyDiffID {
			seen[diffIDs[i]]++
		}
	}
	return layers, nil
}

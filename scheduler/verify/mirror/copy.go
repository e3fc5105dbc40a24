package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

const (
	// maxStreams limits the layers in transit. maxTeamStreams keeps one team's slow registry from taking all of them.
	maxStreams, maxTeamStreams = 8, 3
	// maxLookups is how many layers of one image are looked up, waiting or in transit at a time.
	maxLookups  = 8
	maxAttempts = 3
)

// copier does the work of a transfer.
type copier struct {
	*Mirror
	*transfer
	from, to *registry.Repository
}

// copyImage returns the name of the finished copy.
func (m *Mirror) copyImage(ctx context.Context, image Image, t *transfer) (name string, err error) {
	c := &copier{Mirror: m, transfer: t}
	c.from, err = m.Images.Repository(image.Name, t.key.login, registry.Pull)
	if err != nil {
		return "", err
	}
	c.to, err = m.target(image.Job)
	if err != nil {
		return "", err
	}
	o, err := withRetries(ctx, func() (original, error) {
		return readOriginal(ctx, c.from, api.ImageDigest(image.Name))
	})
	if err != nil {
		return "", err
	}
	blobs, err := c.copyLayers(ctx, o.layers)
	if err != nil {
		return "", err
	}
	digest, err := withRetries(ctx, func() (string, error) { return putImage(ctx, c.to, image.tag(), o.config, blobs) })
	if err != nil {
		return "", err
	}
	name = t.key.repository + "@" + digest
	return name, m.checkPull(ctx, image.Job, name)
}

func (c *copier) copyLayers(ctx context.Context, layers []layer) ([]v1.Descriptor, error) {
	for _, l := range layers {
		c.totalBytes.Add(l.size)
	}
	c.totalLayers.Store(int64(len(layers)))
	blobs := make([]v1.Descriptor, len(layers))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxLookups)
	for i, l := range layers {
		group.Go(func() error {
			// Images with a common layer take turns, and the second finds the receipt. They do not share the result,
			// since one of their registries may be broken.
			return c.slots.with(ctx, c.key.repository+":"+l.receiptTag(), 1, func() (err error) {
				blobs[i], err = withRetries(ctx, func() (v1.Descriptor, error) { return c.ensureLayer(ctx, l) })
				return err
			})
		})
	}
	return blobs, group.Wait()
}

// ensureLayer returns the copy of a layer, and makes one if there is none.
func (c *copier) ensureLayer(ctx context.Context, l layer) (v1.Descriptor, error) {
	blob, err := c.findLayer(ctx, l)
	result, read := "reused", int64(0)
	if isMissing(err) {
		result = "copied"
		err = c.withStream(ctx, func() (err error) {
			blob, read, err = c.copyLayer(ctx, l)
			return err
		})
	}
	if err != nil {
		c.bytes.Add(-read)
		return blob, err
	}
	c.bytes.Add(l.size - read)
	c.layers.Add(1)
	c.metrics.layers.WithLabelValues(result).Inc()
	return blob, nil
}

func (c *copier) withStream(ctx context.Context, f func() error) error {
	return c.slots.with(ctx, c.key.repository, maxTeamStreams, func() error {
		return c.slots.with(ctx, "all", maxStreams, f)
	})
}

// findLayer returns the blob that a layer's receipt names.
func (c *copier) findLayer(ctx context.Context, l layer) (blob v1.Descriptor, err error) {
	text, err := c.to.Manifest(ctx, l.receiptTag())
	if err != nil {
		return blob, err
	}
	receipt, err := v1.ParseManifest(bytes.NewReader(text))
	if err != nil || len(receipt.Layers) != 1 {
		return blob, &Error{Problem: fmt.Sprintf("Perigee did not write %s:%s", c.key.repository, l.receiptTag()),
			Advice: "an operator must delete it, and let only the scheduler push to the mirror"}
	}
	return receipt.Layers[0], c.to.CheckBlob(ctx, receipt.Layers[0].Digest.String())
}

// copyLayer copies a layer and writes its receipt. It always returns the bytes that it added to the progress.
func (c *copier) copyLayer(ctx context.Context, l layer) (blob v1.Descriptor, read int64, err error) {
	progress := byteCounter(func(n int64) {
		read += n
		c.bytes.Add(n)
		c.metrics.bytes.Add(float64(n))
	})
	blob, err = c.to.Upload(ctx, func(ctx context.Context, w io.Writer) error {
		body, err := c.from.Blob(ctx, l.digest.String())
		if err != nil {
			return err
		}
		defer body.Close()
		return l.convert(w, io.TeeReader(body, progress))
	})
	if err == nil {
		blob.MediaType = types.DockerLayer
		_, err = putImage(ctx, c.to, l.receiptTag(), c.minimalConfig(l.diffID), []v1.Descriptor{blob})
	}
	return blob, read, err
}

type byteCounter func(int64)

func (add byteCounter) Write(p []byte) (int, error) {
	add(int64(len(p)))
	return len(p), nil
}

// minimalConfig returns the configuration of an image that consists of one layer.
func (m *Mirror) minimalConfig(diffID v1.Hash) []byte {
	return fmt.Appendf(nil, `{"architecture":%q,"os":"linux","config":{},`+
		`"history":[{"created":"1970-01-01T00:00:00Z","created_by":"perigee"}],`+
		`"rootfs":{"type":"layers","diff_ids":[%q]}}`, m.Images.Architecture, diffID)
}

// putImage stores and tags an image whose layers are in the repository, and returns its digest.
func putImage(
	ctx context.Context, to *registry.Repository, tag string, config []byte, layers []v1.Descriptor,
) (string, error) {
	blob, err := to.Upload(ctx, func(_ context.Context, w io.Writer) error {
		_, err := w.Write(config)
		return err
	})
	if err != nil {
		return "", err
	}
	blob.MediaType = types.DockerConfigJSON
	manifest, err := json.Marshal(
		v1.Manifest{SchemaVersion: 2, MediaType: types.DockerManifestSchema2, Config: blob, Layers: layers})
	if err != nil {
		return "", err
	}
	return digestOf(manifest).String(), to.PutManifest(ctx, tag, manifest)
}

// withRetries repeats f after transient errors, and after a denial: a token can expire during an upload, which the
// transport cannot replay. It also repeats an upload that the mirror has received damaged.
func withRetries[T any](ctx context.Context, f func() (T, error)) (T, error) {
	backoff := retry.Backoff{Min: 250 * time.Millisecond, Max: time.Second}
	for attempt := 1; ; attempt++ {
		result, err := f()
		retryable := hasClass(err, retry.Transient) || hasClass(err, retry.Denied) || isDamaged(err)
		if !retryable || attempt == maxAttempts || retry.Sleep(ctx, backoff.Delay(attempt)) != nil {
			return result, err
		}
	}
}

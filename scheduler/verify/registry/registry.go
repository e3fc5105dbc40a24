// Package registry looks up container images in their registries when jobs are deployed.
//
// It owns the parsing of image names, the rules for which images Mesos's agents can run, registry logins, and lookup
// timeouts. A lookup reads only an image's manifest and settings. Repository transfers layers, for the mirror.
//
// What agents can run follows from Mesos's source: registry_puller.cpp, uri/fetchers/docker.cpp and
// docker/spec.cpp.
package registry

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"runtime"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	// requestTimeout limits one request to a registry, and timeout all requests for one image.
	requestTimeout, timeout = 4 * time.Second, 12 * time.Second
	// maxCachedImages and maxPullers bound the caches. Beyond that, the whole cache is cleared.
	maxCachedImages, maxPullers = 2000, 500
)

// Options configure a Client.
type Options struct {
	// Architecture of the agents, as named by Go and Docker, such as amd64; "" means this machine's.
	Architecture string
	// Transport connects to registries; nil uses a copy of http.DefaultTransport.
	Transport http.RoundTripper
	// Insecure registries are queried without TLS.
	Insecure Insecure
	// Login returns the login of a registry for a job; nil means that there are none.
	Login func(job, registry string) Login
	// Local looks up an image in a Docker engine that all agents share, and lets them run it as NAME@ID. It returns the
	// output of `docker image inspect`, or nil for an unknown image. Only `perigee dev` sets it.
	Local func(ctx context.Context, image string) ([]byte, error)
}

// Client queries registries. Its methods are safe for concurrent use.
type Client struct {
	Options

	mu       sync.Mutex
	images   map[cacheKey]resolvedImage
	pullers  map[cacheKey]*remote.Puller // with their connections and tokens
	sessions map[sessionKey]*http.Client
}

// cacheKey identifies an image or a repository together with a login, since another login may not have access to it.
type cacheKey struct {
	name  string
	login Login
}

// resolvedImage is an image for the agents' architecture.
type resolvedImage struct {
	digest string
	config *api.ImageConfig
}

// New returns a Client.
func New(o Options) *Client {
	o.Architecture = cmp.Or(o.Architecture, runtime.GOARCH)
	if o.Transport == nil {
		o.Transport = http.DefaultTransport.(*http.Transport).Clone()
	}
	o.Transport = insecureTransport{o.Transport, o.Insecure}
	if o.Login == nil {
		o.Login = func(string, string) Login { return Login{} }
	}
	return &Client{Options: o, images: map[cacheKey]resolvedImage{}, pullers: map[cacheKey]*remote.Puller{},
		sessions: map[sessionKey]*http.Client{}}
}

// Resolve returns the name of a job's image with its digest, registry/name:tag@sha256:…, and its settings. The
// error is an *Error.
//
// deployed yields the images of the job's deploys, by such names, with their settings. If the spec names the digest of
// one, no registry is queried.
func (c *Client) Resolve(
	ctx context.Context, spec *api.Spec, deployed iter.Seq2[string, *api.ImageConfig],
) (string, *api.ImageConfig, error) {
	r, err := parseReference(spec.Image)
	if err != nil {
		return "", nil, err
	}
	found, ok := r.findIn(deployed, spec)
	if !ok {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		login := c.Login(spec.Job, r.registry())
		if found, err = c.lookup(ctx, r, login); err != nil {
			return "", nil, r.lookupError(spec.Job, login, err)
		}
	}
	if err := r.checkStartable(spec, found.config); err != nil {
		return "", nil, err
	}
	return r.pinned(found.digest), c.Insecure.restrict(r.registry(), *found.config), nil
}

// findIn returns the image in deployed that has the reference's digest, or was selected from the index that has it. It
// skips settings without a HEALTHCHECK that the spec needs, since older versions did not store it.
func (r *reference) findIn(
	deployed iter.Seq2[string, *api.ImageConfig], spec *api.Spec,
) (found resolvedImage, ok bool) {
	if r.digest == "" || deployed == nil {
		return found, false
	}
	for name, config := range deployed {
		other, err := parseReference(name)
		if err == nil && config != nil && other.untagged() == r.untagged() &&
			(r.digest == other.digest || r.digest == config.Index) && !lacksHealthcheck(spec, config) {
			return resolvedImage{other.digest, config}, true
		}
	}
	return found, false
}

// lookup resolves a tag to its digest, and fetches the image only if that digest is not cached.
func (c *Client) lookup(ctx context.Context, r *reference, login Login) (found resolvedImage, err error) {
	digest := r.digest
	if digest == "" {
		if digest, err = c.digestOf(ctx, r, login); err != nil {
			return found, err
		}
	}
	c.mu.Lock()
	found, ok := c.images[cacheKey{r.withDigest(digest), login}]
	c.mu.Unlock()
	if ok {
		return found, nil
	}
	err = c.withPuller(r, login, func(p *remote.Puller) (err error) {
		found, err = c.fetchImage(ctx, p, r, digest)
		return err
	})
	if err != nil {
		return found, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.images) >= maxCachedImages {
		clear(c.images)
	}
	c.images[cacheKey{r.withDigest(digest), login}] = found
	c.images[cacheKey{r.withDigest(found.digest), login}] = found
	return found, nil
}

// digestOf returns the digest that a tag stands for now.
func (c *Client) digestOf(ctx context.Context, r *reference, login Login) (digest string, err error) {
	tag := r.repository.Tag(r.tag)
	err = c.withPuller(r, login, func(p *remote.Puller) error {
		var urlErr *url.Error
		d, err := p.Head(ctx, tag)
		switch {
		case err == nil:
			digest = d.Digest.String()
		case statusOf(err) == 0 && !errors.As(err, &urlErr): // some registries respond to HEAD without a digest
			var desc *remote.Descriptor
			if desc, err = p.Get(ctx, tag); err == nil {
				digest = desc.Digest.String()
			}
		}
		return err
	})
	return digest, err
}

// withPuller calls f with the cached puller for a repository, which reuses the connection and token of earlier
// requests. If the registry denies access, it may require another login by now, so f is retried with a new puller.
func (c *Client) withPuller(r *reference, login Login, f func(*remote.Puller) error) error {
	key := cacheKey{r.repository.Name(), login}
	c.mu.Lock()
	p, cached := c.pullers[key]
	c.mu.Unlock()
	if cached {
		err := f(p)
		if err == nil || classify(err) != retry.Denied {
			return err
		}
	}
	p, err := remote.NewPuller(remote.WithAuth(login.authenticator()),
		remote.WithTransport(&transport{c.Transport, r.repository.RegistryStr()}),
		remote.WithUserAgent("perigee"),
		remote.WithRetryBackoff(remote.Backoff{Duration: 100 * time.Millisecond, Steps: 2}))
	if err == nil {
		err = f(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		delete(c.pullers, key)
		return err
	}
	if len(c.pullers) >= maxPullers {
		clear(c.pullers)
	}
	c.pullers[key] = p
	return nil
}

// Package image pulls and caches container images like the Docker provisioner of Mesos.
//
// It supports Docker manifests of version 2, schema 2. Images are never evicted. Package container gives each container
// its own copy of an image.
package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"golang.org/x/sync/errgroup"
)

// Image is an image in a store.
type Image struct {
	Layers []string // directories, the lowest first
	Config v1.Config
}

// Store holds an agent's images. Shared layers are stored once.
type Store struct {
	dir      string
	archives string   // directory that provides all images; "" for registries
	registry *url.URL // the default registry
	http     *http.Client

	wg     sync.WaitGroup
	mu     sync.Mutex
	images map[string]indexEntry // by reference
	pulls  map[string]*pull
}

// indexEntry is an image's entry in the store's index.
type indexEntry struct {
	Layers []string // names of directories
	Config v1.Config
}

// pull is a download that containers wait for. It is canceled when its last waiter leaves.
type pull struct {
	done    chan struct{}
	image   indexEntry
	err     error
	waiters int
	cancel  context.CancelFunc
}

// DockerHub is the default registry.
const DockerHub = "https://registry-1.docker.io"

// Open opens the store in a directory, which it creates if necessary. registry is like Mesos's --docker_registry: the
// URL of the default registry, or a directory of archives that provides all images.
func Open(dir, registry string) (*Store, error) {
	s := &Store{dir: dir, http: &http.Client{}, images: map[string]indexEntry{}, pulls: map[string]*pull{}}
	if filepath.IsAbs(registry) {
		s.archives = registry
	} else if u, err := url.Parse(registry); err != nil || u.Host == "" {
		return nil, fmt.Errorf("the registry %q is neither a URL nor an absolute path", registry)
	} else {
		s.registry = u
	}
	if err := os.RemoveAll(s.path("staging")); err != nil { // left over from a killed process
		return nil, err
	}
	for _, name := range []string{"layers", "staging"} {
		if err := os.MkdirAll(s.path(name), 0o755); err != nil {
			return nil, err
		}
	}
	text, err := os.ReadFile(s.path("index"))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &s.images)
	}
	if err != nil {
		return nil, fmt.Errorf("read the list of images: %w", err)
	}
	return s, nil
}

// Close waits for running pulls. A pull is canceled once it has no waiters.
func (s *Store) Close() { s.wg.Wait() }

func (s *Store) path(parts ...string) string {
	return filepath.Join(append([]string{s.dir}, parts...)...)
}

// Get returns an image, and pulls it if it is not there. Mesos sends the error to the scheduler after "Failed to
// launch container: ".
func (s *Store) Get(ctx context.Context, image mesos.Image) (*Image, error) {
	name := image.GetDocker().GetName()
	ref, err := parseReference(name)
	if err != nil {
		return nil, fmt.Errorf("Failed to parse docker image '%s': %w", name, err)
	}
	s.mu.Lock()
	found, ok := s.images[ref.String()]
	s.mu.Unlock()
	if !ok || !image.GetCached() {
		if found, err = s.awaitPull(ctx, ref, image.GetDocker().GetConfig().GetValue().GetData()); err != nil {
			return nil, err
		}
	}
	out := &Image{Config: found.Config}
	for _, l := range found.Layers {
		out.Layers = append(out.Layers, s.path("layers", l))
	}
	return out, nil
}

// awaitPull waits for a pull of the image, and starts one unless it runs already.
func (s *Store) awaitPull(ctx context.Context, ref reference, config []byte) (indexEntry, error) {
	key := ref.String()
	s.mu.Lock()
	p := s.pulls[key]
	if p == nil {
		p = &pull{done: make(chan struct{})}
		var runCtx context.Context
		runCtx, p.cancel = context.WithCancel(context.WithoutCancel(ctx))
		s.pulls[key] = p
		s.wg.Go(func() {
			defer close(p.done)
			defer p.cancel()
			p.image, p.err = s.pull(runCtx, ref, config)
			s.mu.Lock()
			defer s.mu.Unlock()
			if p.err == nil {
				p.err = s.addToIndex(key, p.image)
			}
			if s.pulls[key] == p {
				delete(s.pulls, key)
			}
		})
	}
	p.waiters++
	s.mu.Unlock()
	select {
	case <-p.done:
		return p.image, p.err
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.waiters--
	if p.waiters == 0 {
		p.cancel()
		if s.pulls[key] == p {
			delete(s.pulls, key)
		}
	}
	return indexEntry{}, errors.New("discarded")
}

// addToIndex adds an image to the index.
func (s *Store) addToIndex(key string, image indexEntry) error {
	s.images[key] = image
	text, err := json.Marshal(s.images)
	if err != nil {
		return err
	}
	if err := os.WriteFile(s.path("index.new"), text, 0o600); err != nil {
		return err
	}
	return os.Rename(s.path("index.new"), s.path("index"))
}

func (s *Store) pull(ctx context.Context, ref reference, config []byte) (indexEntry, error) {
	if s.archives != "" {
		return s.importArchive(ref)
	}
	r := &registry{base: ref.url(s.registry), http: s.http}
	var err error
	r.login, err = loginFor(config, r.base.Host)
	if err != nil {
		return indexEntry{}, err
	}
	m, err := r.manifest(ctx, ref.version())
	if err != nil {
		return indexEntry{}, err
	}
	var image indexEntry
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		content, err := r.blob(ctx, m.Config.Digest)
		if err != nil {
			return err
		}
		defer content.Close()
		file, err := v1.ParseConfigFile(content)
		if err != nil {
			return fmt.Errorf("Failed to parse docker v1 manifest: %w", err)
		}
		image.Config = file.Config
		return nil
	})
	for _, l := range m.Layers {
		name := l.Digest.String()
		if slices.Contains(image.Layers, name) {
			continue
		}
		image.Layers = append(image.Layers, name)
		group.Go(func() error { return s.pullLayer(ctx, r, l.Digest) })
	}
	return image, group.Wait()
}

// pullLayer downloads a layer unless the store has it.
func (s *Store) pullLayer(ctx context.Context, r *registry, digest v1.Hash) error {
	if s.hasLayer(digest.String()) {
		return nil
	}
	content, err := r.blob(ctx, digest)
	if err != nil {
		return err
	}
	defer content.Close()
	return s.unpackLayer(digest.String(), content)
}

func (s *Store) hasLayer(layer string) bool {
	_, err := os.Stat(s.path("layers", layer))
	return err == nil
}

// unpackLayer unpacks a layer.
func (s *Store) unpackLayer(id string, content io.Reader) error {
	dir, err := os.MkdirTemp(s.path("staging"), "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := unpack(content, filepath.Join(dir, "layer")); err != nil {
		return fmt.Errorf("unpack layer %s: %w", id, err)
	}
	if err := os.Rename(filepath.Join(dir, "layer"), s.path("layers", id)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err // ErrExist means that a concurrent pull won
	}
	return nil
}

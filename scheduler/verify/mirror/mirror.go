package mirror

import (
	"context"
	"encoding/hex"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// lookupTimeout limits each query for a copy.
const lookupTimeout = 4 * time.Second

// Options configure a Mirror. All fields but Wait are required.
type Options struct {
	Prefix string // registry and path, such as registry.example.com/perigee
	Images *registry.Client
	// PushLogin returns the scheduler's login for the mirror, and PullLogin the one that agents get for a job.
	PushLogin func() registry.Login
	PullLogin func(job string) registry.Login
	// Wait is how long Copy waits. The default, 5 s, is well below the timeouts of proxies and standbys.
	Wait time.Duration
	Log  *slog.Logger
}

// Mirror is the operator's registry. Its methods are safe for concurrent use.
type Mirror struct {
	Options
	metrics *metrics
	slots   slots
	ctx     context.Context // of all transfers, which outlive the requests that start them
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	transfers map[transferKey]*transfer // running, or failed and not reported yet
}

// Image is an original that a job needs.
type Image struct {
	Job string // selects the team and its logins; may be ""
	// Name is a result of registry.Client.Resolve for that job.
	Name string
}

// New returns a Mirror, which must be closed.
func New(o Options) *Mirror {
	if o.Wait == 0 {
		o.Wait = 5 * time.Second
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Mirror{Options: o, metrics: newMetrics(), ctx: ctx, cancel: cancel, transfers: map[transferKey]*transfer{}}
}

// Close cancels all copies, and waits for them.
func (m *Mirror) Close() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.running.Wait()
}

// Contains reports whether the name of an image points into the mirror.
func (m *Mirror) Contains(image string) bool { return registry.IsBelow(image, m.Prefix) }

var pathComponent = lazyregexp.New(`^[a-z0-9]+(([._]|-+)[a-z0-9]+)*$`)

// Repository returns the name of the repository with a job's copies.
func (m *Mirror) Repository(job string) string {
	switch team := api.JobKey(job).Team(); {
	case team == "":
		return m.Prefix + "/shared"
	case pathComponent().MatchString(team):
		return m.Prefix + "/team-" + team
	default:
		return m.Prefix + "/hex-" + hex.EncodeToString([]byte(team))
	}
}

func (i Image) tag() string { return "image-" + strings.TrimPrefix(api.ImageDigest(i.Name), "sha256:") }

// Find returns the name of an image's copy. The name has a digest only if the copy exists. The error is an *Error.
func (m *Mirror) Find(ctx context.Context, image Image) (string, error) {
	name := m.Repository(image.Job)
	target, err := m.target(image.Job)
	if err != nil {
		return "", err
	}
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	manifest, err := target.Manifest(lookupCtx, image.tag())
	switch {
	case isMissing(err):
		return name + ":" + image.tag(), nil
	case err != nil:
		return "", m.mirrorError(err)
	}
	name += "@" + digestOf(manifest).String()
	return name, m.checkPull(ctx, image.Job, name)
}

// target opens a job's repository for writing.
func (m *Mirror) target(job string) (*registry.Repository, error) {
	login := m.PushLogin()
	if login != (registry.Login{}) && login == m.PullLogin(job) {
		return nil, errSharedLogin
	}
	return m.Images.Repository(m.Repository(job), login, registry.Push)
}

// checkPull checks that the login which agents get can read a copy. If they get none, they may have their own.
func (m *Mirror) checkPull(ctx context.Context, job, name string) error {
	login := m.PullLogin(job)
	if login == (registry.Login{}) {
		return nil
	}
	if err := m.fetchAs(ctx, login, name); err != nil {
		return m.pullError(err)
	}
	return nil
}

func (m *Mirror) fetchAs(ctx context.Context, login registry.Login, name string) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	repository, err := m.Images.Repository(name, login, registry.Pull)
	if err == nil {
		_, err = repository.Manifest(ctx, api.ImageDigest(name))
	}
	return err
}

// DockerConfig is like that of registry.Client, but also covers copies. It never returns the scheduler's login for the
// mirror: Mesos shows logins to everybody who may view executors.
func (m *Mirror) DockerConfig(job, image string) []byte {
	login := m.Images.Login(job, api.ImageRegistry(image))
	if m.Contains(image) {
		login = m.PullLogin(job)
	}
	if login == m.PushLogin() {
		return nil
	}
	return login.DockerConfig(image)
}

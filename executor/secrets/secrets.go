// Package secrets fetches a task's secrets and identity tokens, and keeps them valid while it runs.
//
// Values come from a scheduler, from Vault or from files on the agent. While a store is unavailable, the task waits.
// The caller puts variables into the environment of the task's processes; files are in a tmpfs, see directory.
package secrets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// Task is a task that needs secrets.
type Task struct {
	ID, Key    string // see api.SecretsRequest; Key is "" if schedulers have nothing for it
	Job        string
	Secrets    map[string]api.Secret
	Identity   *api.Identity // may be nil
	User       process.User  // must have read permission for files of the agent
	FindLeader leader.Resolver
	Trust      *leader.Trust
	// OnWait is called with the reason why the task cannot start yet. subject is "secrets" or "identity".
	OnWait func(subject, reason string)
	// OnExpiry is called when the task should be replaced, because a variable, token or file cannot be renewed.
	OnExpiry func(reason string)
	// OnBlocked is called when expiring variables cannot be read again, which delays OnExpiry, and with nil once they can.
	OnBlocked func(variables string, err error)
}

func (t *Task) team() string {
	return api.JobKey(t.Job).Team()
}

// Secrets are the secrets of one task. A nil *Secrets has none.
type Secrets struct {
	task         Task
	logins       map[string]string // see Logins
	schedulers   *http.Client
	newVaultHTTP func(ca string) (*http.Client, error)
	vaultProbe   atomic.Pointer[vaultapi.Client] // has no token; nil until a scheduler has sent Vault's URL
	session      *session                        // nil without secrets in Vault
	identity     *identity                       // nil without one

	hasBucketGrant bool

	mu     sync.Mutex
	values map[string][]byte   // by their names in the job
	old    map[string][][]byte // values that were replaced, which processes may still have
	masks  *strings.Replacer   // nil until it is needed
	dirs   []*directory

	stopRestoring func() // nil unless a directory is in the agent's tmpfs
}

// permanentError is an error that a retry cannot fix.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

func permanentf(format string, args ...any) error { return permanentError{fmt.Errorf(format, args...)} }

func isPermanent(err error) bool {
	return errors.As(err, new(permanentError)) || errors.As(err, new(*leader.Rejection))
}

var backoff = retry.Backoff{Min: 200 * time.Millisecond, Max: 30 * time.Second}

// sleepBackoff adds jitter, because a store that recovers must serve all waiting tasks of the cluster.
func sleepBackoff(ctx context.Context, failures int) error {
	delay := backoff.Delay(failures)
	return retry.Sleep(ctx, delay/2+rand.N(delay+1))
}

// reportWaitAfter hides short waits, such as for a failover.
const reportWaitAfter = 2 * time.Second

// Get fetches a task's secrets. It retries until it has all of them or gets a permanent error. The caller must Close.
func Get(ctx context.Context, t Task) (*Secrets, error) {
	s := &Secrets{task: t, schedulers: leader.NewClient(t.Trust), newVaultHTTP: vaultapi.NewClient}
	if err := s.open(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Secrets) open(ctx context.Context) error {
	s.values, s.old = map[string][]byte{}, map[string][][]byte{}
	if err := s.await(ctx, "secrets", s.fetch); err != nil || s.task.Identity == nil {
		return err
	}
	err := s.openIdentity(ctx)
	if err != nil {
		s.Close()
		s.Zero()
	}
	return err
}

// await calls fetch until it succeeds or fails permanently.
func (s *Secrets) await(
	ctx context.Context, subject string, fetch func(ctx context.Context, findLeader bool) error,
) (err error) {
	start, reported := time.Now(), ""
	for failures := 0; sleepBackoff(ctx, failures) == nil; failures++ {
		if err = fetch(ctx, leaderMayHaveChanged(err)); err == nil || isPermanent(err) {
			return err
		}
		if ctx.Err() != nil {
			break
		}
		log.Printf("no %s yet: %v", subject, err)
		if reason := err.Error(); reason != reported && time.Since(start) > reportWaitAfter {
			reported = reason
			s.task.OnWait(subject, reason)
		}
	}
	return context.Cause(ctx)
}

func leaderMayHaveChanged(err error) bool {
	return err != nil && !errors.As(err, new(*vaultapi.Error)) && !errors.As(err, new(*leader.NotReadyError)) &&
		!errors.As(err, new(permanentError))
}

// fetch makes one attempt to read all values.
func (s *Secrets) fetch(ctx context.Context, findLeader bool) error {
	paths, stored := sources{}, []string(nil) // in Vault, and in Perigee's store
	for _, name := range slices.Sorted(maps.Keys(s.task.Secrets)) {
		from, err := s.task.Secrets[name].Source(s.task.team())
		if err != nil {
			return permanentf("secret %s: %w", name, err)
		}
		switch from.Store {
		case api.StoreFile:
			value, err := s.task.readFile(from.Path)
			if err != nil {
				return permanentf("secret %s: %w", name, err)
			}
			if !s.task.Secrets[name].File {
				value = strict.TrimSingleLine(value)
			}
			if err := s.set(name, value); err != nil {
				return err
			}
		case api.StoreVault:
			paths.add(from, name)
		default:
			stored = append(stored, name)
		}
	}
	if s.task.Key == "" {
		if len(stored)+len(paths) > 0 {
			return permanentf("the scheduler that started this task cannot give it secrets: " +
				"restart it when all schedulers are upgraded")
		}
		return nil
	}
	requested := time.Now()
	resp, err := s.queryScheduler(ctx, findLeader, false)
	if err != nil {
		return err
	}
	s.logins = resp.Logins
	s.hasBucketGrant = resp.BucketsGranted
	for _, name := range stored {
		value, ok := resp.Values[name]
		if !ok {
			return permanentf("secret %s: the scheduler did not send %s", name, s.task.Secrets[name].From)
		}
		if err := s.set(name, value); err != nil {
			return err
		}
	}
	if len(paths) == 0 {
		return nil
	}
	return s.openSession(ctx, resp.Vault, requested, paths)
}

// queryScheduler requests the task's secrets, or only a new Vault login, from the leader.
func (s *Secrets) queryScheduler(ctx context.Context, findLeader, onlyVault bool) (resp api.TaskSecrets, err error) {
	// A token that this agent cannot unwrap would stay in Vault until it expires.
	if probe := s.vaultProbe.Load(); probe != nil {
		_, err := probe.Do(ctx, http.MethodGet, "sys/seal-status", nil)
		needsNewCA := onlyVault && isUnknownVaultCA(err)
		if vaultapi.IsUnreachable(err) && !needsNewCA {
			return resp, err
		}
	}
	url, err := s.task.FindLeader(ctx, findLeader)
	if err != nil {
		return resp, err
	}
	defer s.schedulers.CloseIdleConnections()
	req := api.SecretsRequest{Task: s.task.ID, Key: s.task.Key, Again: onlyVault}
	err = leader.Post(ctx, s.schedulers, url, api.SecretsPath, req, &resp)
	return resp, err
}

// readFile reads a file of the agent.
func (t *Task) readFile(path string) ([]byte, error) {
	f, err := t.User.Open(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		host, _ := os.Hostname() // only for the message
		return nil, fmt.Errorf("there is no %s on this agent (%s)", path, host)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("user %s may not read %s", t.User.Name, path)
	case err != nil:
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, int64(api.MaxSecretValue)+1))
}

func (t *Task) validate(name string, value []byte) error {
	switch {
	case len(value) > int(api.MaxSecretValue):
		return permanentf("secret %s: its value is larger than %s", name, api.MaxSecretValue)
	case !t.Secrets[name].File && bytes.IndexByte(value, 0) >= 0:
		return permanentf("secret %s: its value has a zero byte, which no variable can have: add file: true", name)
	}
	return nil
}

// set validates and stores one value.
func (s *Secrets) set(name string, value []byte) error {
	if err := s.task.validate(name, value); err != nil {
		return err
	}
	return s.store(map[string][]byte{name: value})
}

// maxOldValues is the number of earlier values of a secret that are still masked.
const maxOldValues = 100

// store replaces values that belong together, in memory and in all directories.
func (s *Secrets) store(values map[string][]byte) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, value := range values {
		if prev := s.values[name]; prev != nil && !bytes.Equal(prev, value) {
			s.old[name] = append(s.old[name], prev)
			if len(s.old[name]) > maxOldValues {
				s.old[name] = slices.Delete(s.old[name], 1, 2) // the first may still be in a variable
			}
		}
		s.values[name], s.masks = value, nil
	}
	for _, d := range s.dirs {
		err = errors.Join(err, d.write(s.task.Secrets, values))
	}
	return err
}

// Logins returns the logins for the hosts that artifacts come from, see api.TaskSecrets.
func (s *Secrets) Logins() map[string]string {
	if s == nil {
		return nil
	}
	return s.logins
}

// Variables returns the secrets that the environment of a process has, by name.
func (s *Secrets) Variables() map[string]string {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	env := map[string]string{}
	for name, value := range s.values {
		if isVariable(s.task.Secrets, name) {
			env[name] = string(value)
		}
	}
	return env
}

// isVariable reports whether a value goes into the environment. Values without a spec are the files of an identity.
func isVariable(specs map[string]api.Secret, name string) bool {
	spec, ok := specs[name]
	return ok && !spec.File
}

// Close removes the files, and revokes the task's Vault tokens and leases. Mask still works.
func (s *Secrets) Close() {
	if s == nil {
		return
	}
	if s.stopRestoring != nil {
		s.stopRestoring()
	}
	if s.identity != nil {
		s.identity.close()
	}
	if s.session != nil {
		s.session.close()
	}
	s.mu.Lock()
	dirs := s.dirs
	s.dirs = nil
	s.mu.Unlock() // the log needs it, to hide values
	for _, d := range dirs {
		if err := d.remove(); err != nil {
			log.Printf("remove secrets: %v", err)
		}
	}
}

// Zero overwrites the values in memory, as far as Go allows.
func (s *Secrets) Zero() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, value := range s.allValues() {
		clear(value)
	}
	s.values, s.old, s.masks = nil, nil, nil
}

// Package secrets gets the secrets of a task where they are, and keeps them valid while it runs.
//
// Values come from a scheduler, from Vault or from files of the agent. While one of these does not answer, the task waits.
// The caller puts variables into the environment of the task's processes; files are in memory, see place.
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
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// Task is a task that needs secrets.
type Task struct {
	ID, Key   string // see api.SecretsRequest; Key is "" if schedulers have nothing for it
	Job       string
	Wants     map[string]api.Secret
	User      process.User // must have read permission for files of the agent
	Scheduler leader.Find
	CA        string // of schedulers, see leader.NewClient
	// Waits is told why the task has to wait.
	Waits func(why string)
	// Expires is told why the task should be replaced by another one: a running process keeps its variables.
	Expires func(why string)
}

// Secrets are the secrets of one task. A nil *Secrets has none.
type Secrets struct {
	task       Task
	artifacts  map[string]string // see Logins
	schedulers *http.Client
	logins     []*login         // to Vault; the last one is in use
	vault      *vaultapi.Client // without a login; nil until a scheduler has said where it is
	keeper     sync.WaitGroup
	end        context.CancelFunc // ends keeper

	mu     sync.Mutex
	values map[string][]byte   // by their names in the job
	old    map[string][][]byte // values that were replaced, which processes may still have
	masks  *strings.Replacer   // nil until it is needed
	places []*place
}

// failure is an error that waiting does not change.
type failure struct{ error }

func (f failure) Unwrap() error { return f.error }

func failed(format string, args ...any) error { return failure{fmt.Errorf(format, args...)} }

// The pause before the next attempt doubles from the first to the second. A store that returns has all waiting tasks of the
// cluster to serve.
const (
	minPause = 200 * time.Millisecond
	maxPause = 30 * time.Second
	// quietFor is how long a task waits without saying so, as while schedulers change.
	quietFor = 2 * time.Second
)

// Get gets the secrets of a task. It waits until all can be read, or fails if one never can. Close must be called in the end.
func Get(ctx context.Context, t Task) (*Secrets, error) {
	s := &Secrets{task: t, schedulers: leader.NewClient(t.CA), values: map[string][]byte{}, old: map[string][][]byte{}, end: func() {}}
	began, told, again := time.Now(), "", false
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		err := s.get(ctx, again)
		switch {
		case err == nil:
			s.keep()
			return s, nil
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case !errors.As(err, new(failure)) && !errors.As(err, new(*leader.Refusal)):
			log.Printf("no secrets yet: %v", err)
			if why := err.Error(); why != told && time.Since(began) > quietFor {
				told = why
				t.Waits(why)
			}
			again = moved(err)
			sleep(ctx, pause/2+rand.N(pause))
			continue
		}
		s.Close()
		return nil, err
	}
}

// moved reports whether an error may be that another scheduler leads by now.
func moved(err error) bool {
	return err != nil && !errors.As(err, new(*vaultapi.Error)) && !errors.As(err, new(*leader.Reason))
}

// sleep waits, and reports whether ctx is not done.
func sleep(ctx context.Context, wait time.Duration) bool {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// get reads all values.
func (s *Secrets) get(ctx context.Context, again bool) error {
	paths, own := wanted{}, []string(nil) // in Vault, and in Perigee's store
	team, _, _ := strings.Cut(s.task.Job, "/")
	for _, name := range slices.Sorted(maps.Keys(s.task.Wants)) {
		from, err := s.task.Wants[name].Source(team)
		if err != nil {
			return failed("secret %s: %w", name, err)
		}
		switch from.Store {
		case api.StoreFile:
			value, err := s.task.read(from.Path)
			if err != nil {
				return failed("secret %s: %w", name, err)
			}
			if !s.task.Wants[name].File {
				value = strict.TrimSingleLine(value)
			}
			if err := s.set(name, value); err != nil {
				return err
			}
		case api.StoreVault:
			paths.add(from, name)
		default:
			own = append(own, name)
		}
	}
	if s.task.Key == "" {
		if len(own)+len(paths) > 0 {
			return failed("the scheduler that started this task cannot give it secrets: restart it when all schedulers are upgraded")
		}
		return nil
	}
	asked := time.Now()
	got, err := s.ask(ctx, again, false)
	if err != nil {
		return err
	}
	s.artifacts = got.Logins
	for _, name := range own {
		value, has := got.Values[name]
		if !has {
			return failed("secret %s: the scheduler did not send %s", name, s.task.Wants[name].From)
		}
		if err := s.set(name, value); err != nil {
			return err
		}
	}
	if len(paths) == 0 {
		return nil
	}
	return s.logIn(ctx, got.Vault, asked, paths)
}

// ask asks the scheduler that leads.
func (s *Secrets) ask(ctx context.Context, again, onlyVault bool) (got api.TaskSecrets, err error) {
	if s.vault != nil { // a login that this agent cannot pick up would stay in Vault until its time is over
		if _, err := s.vault.Do(ctx, http.MethodGet, "sys/seal-status", nil); err != nil && vaultapi.StatusOf(err) == 0 {
			return got, err
		}
	}
	url, err := s.task.Scheduler(ctx, again)
	if err != nil {
		return got, err
	}
	defer s.schedulers.CloseIdleConnections()
	return got, leader.Ask(ctx, s.schedulers, url, api.SecretsPath, api.SecretsRequest{Task: s.task.ID, Key: s.task.Key, Again: onlyVault}, &got)
}

// read reads a file of the agent.
func (t *Task) read(path string) ([]byte, error) {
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

// set stores a value, and replaces it in the files that exist.
func (s *Secrets) set(name string, value []byte) error {
	one := s.task.Wants[name]
	switch {
	case len(value) > int(api.MaxSecretValue):
		return failed("secret %s: its value is larger than %s", name, api.MaxSecretValue)
	case !one.File && bytes.IndexByte(value, 0) >= 0:
		return failed("secret %s: its value has a zero byte, which no variable can have: add file: true", name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if before := s.values[name]; before != nil && !bytes.Equal(before, value) {
		s.old[name] = append(s.old[name], before)
	}
	s.values[name], s.masks = value, nil
	if !one.File {
		return nil
	}
	for _, p := range s.places {
		if err := p.write(name, one, value); err != nil {
			return fmt.Errorf("secret %s: %w", name, err)
		}
	}
	return nil
}

// Logins returns the logins for the hosts that artifacts come from, see api.TaskSecrets.
func (s *Secrets) Logins() map[string]string {
	if s == nil {
		return nil
	}
	return s.artifacts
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
		if !s.task.Wants[name].File {
			env[name] = string(value)
		}
	}
	return env
}

// Close removes the files, and gives back what Vault has given. Mask still works.
func (s *Secrets) Close() {
	if s == nil {
		return
	}
	s.end()
	s.keeper.Wait()
	for _, l := range s.logins {
		l.revoke()
	}
	s.mu.Lock()
	places := s.places
	s.places = nil
	s.mu.Unlock() // the log needs it, to hide values
	for _, p := range places {
		if err := p.remove(); err != nil {
			log.Printf("remove secrets: %v", err)
		}
	}
}

// Forget clears the values, as far as a program in Go can.
func (s *Secrets) Forget() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, value := range s.all() {
		clear(value)
	}
	s.values, s.old, s.masks = nil, nil, nil
}

// minMasked is the length of the shortest value that Mask hides. Shorter ones are part of many words.
const minMasked = 4

// Mask replaces values in a text by ***. A line of a value is also one, and so is the end of one after …, where the text
// was cut.
func (s *Secrets) Mask(text string) string {
	if s == nil || text == "" {
		return text
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.masks == nil {
		s.masks = strings.NewReplacer(s.hidden()...)
	}
	parts := strings.Split(text, "…")
	for i := range parts[1:] {
		parts[i+1] = s.maskEnd(parts[i+1])
	}
	return s.masks.Replace(strings.Join(parts, "…"))
}

// maskEnd replaces the end of a value that a text begins with.
func (s *Secrets) maskEnd(text string) string {
	for _, value := range s.all() {
		for line := range bytes.Lines(value) {
			line = bytes.TrimSpace(line)
			for n := min(len(line), len(text)); n >= minMasked; n-- {
				if strings.HasPrefix(text, string(line[len(line)-n:])) {
					return "***" + text[n:]
				}
			}
		}
	}
	return text
}

// all returns all values that the task has or had.
func (s *Secrets) all() [][]byte {
	values := slices.Collect(maps.Values(s.values))
	for _, old := range s.old {
		values = append(values, old...)
	}
	return values
}

// hidden returns what Mask replaces, long texts first, each with its replacement.
func (s *Secrets) hidden() (pairs []string) {
	all := fragments(s.all()...)
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) })
	for _, text := range slices.Compact(all) {
		pairs = append(pairs, text, "***")
	}
	return pairs
}

// fragments returns the texts that would disclose values: each value, and each of its lines.
func fragments(values ...[]byte) (all []string) {
	for _, value := range values {
		all = append(all, string(bytes.TrimSpace(value)))
		for line := range bytes.Lines(value) {
			all = append(all, string(bytes.TrimSpace(line)))
		}
	}
	return slices.DeleteFunc(all, func(text string) bool { return len(text) < minMasked })
}

// Find returns the name and the offset of the first secret that text discloses. The name is "" if there is none.
func (s *Secrets) Find(text string) (name string, offset int) {
	if s == nil {
		return "", 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, candidate := range slices.Sorted(maps.Keys(s.values)) {
		for _, fragment := range append(fragments(s.values[candidate]), fragments(s.old[candidate]...)...) {
			if i := strings.Index(text, fragment); i >= 0 && (name == "" || i < offset) {
				name, offset = candidate, i
			}
		}
	}
	return name, offset
}

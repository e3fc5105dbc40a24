package secrets

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/internal/retry"
)

// identity keeps a task's identity tokens valid. It stores them like secret files, and never parses them.
type identity struct {
	secrets *Secrets
	apiURL  string // from the first response, since it goes into a variable
	cancel  context.CancelFunc
	renewer sync.WaitGroup

	key      string // authenticates the next request
	ttl      time.Duration
	issuedAt time.Time // zero before the first tokens
}

// openIdentity waits for the first tokens, and renews them until Close, so also while the task stops and runs hooks.
func (s *Secrets) openIdentity(ctx context.Context) error {
	id := &identity{secrets: s, key: s.task.Key}
	if err := s.await(ctx, "identity", id.fetch); err != nil {
		return err
	}
	ctx, id.cancel = context.WithCancel(context.WithoutCancel(ctx))
	id.renewer.Go(func() { id.renewLoop(ctx) })
	s.identity = id
	return nil
}

// APIURL returns the URL at which a task with an identity reaches Perigee's API.
func (s *Secrets) APIURL() string {
	if s == nil || s.identity == nil {
		return ""
	}
	return s.identity.apiURL
}

// fetch makes one attempt to get and store new tokens.
func (id *identity) fetch(ctx context.Context, findLeader bool) error {
	s := id.secrets
	url, err := s.task.FindLeader(ctx, findLeader)
	if err != nil {
		return err
	}
	defer s.schedulers.CloseIdleConnections()
	var resp api.IdentityTokens
	req, sent := api.IdentityTokensRequest{Task: s.task.ID, Key: id.key, Renewal: !id.issuedAt.IsZero()}, time.Now()
	if err := leader.Post(ctx, s.schedulers, url, api.IdentityTokensPath, req, &resp); err != nil {
		return err
	}
	if len(resp.Tokens) == 0 || resp.TTL <= 0 {
		return errors.New("the server at " + url + " sent no tokens")
	}
	if err := s.store(resp.Tokens); err != nil {
		return err
	}
	id.key, id.ttl, id.issuedAt = resp.Key, resp.TTL.Std(), sent
	if !req.Renewal {
		id.apiURL = resp.API
	}
	return nil
}

// renewLoop renews the tokens within a quarter of their lifetime, which leaves the rest for an outage of the
// schedulers. The jitter spreads out tasks that started together.
func (id *identity) renewLoop(ctx context.Context) {
	for retry.Sleep(ctx, id.ttl/4-rand.N(id.ttl/16+1)) == nil {
		id.renew(ctx)
	}
}

// renew retries until it has new tokens, even after the old ones have expired. If schedulers keep rejecting this
// executor, as after a lost key, it requests a new task while the tokens are still valid.
func (id *identity) renew(ctx context.Context) {
	var err error
	logged, reported := "", false
	replaceAt := id.issuedAt.Add(id.ttl/2 + rand.N(id.ttl/4+1))
	for failures := 0; sleepBackoff(ctx, failures) == nil; failures++ {
		// Finding the leader blocks while the agent is down, so every other attempt uses the last known one.
		attempt, cancel := context.WithTimeout(ctx, backoff.Max)
		err = id.fetch(attempt, leaderMayHaveChanged(err) && failures%2 == 1)
		cancel()
		if err == nil || ctx.Err() != nil {
			return
		}
		if err.Error() != logged {
			logged = err.Error()
			log.Printf("renew identity tokens, which expire at %s: %v; retrying",
				id.issuedAt.Add(id.ttl).UTC().Format("15:04:05 UTC"), err)
		}
		if isPermanent(err) && !reported && time.Now().After(replaceAt) {
			reported = true
			id.secrets.task.OnExpiry("its identity tokens cannot be renewed: " + err.Error())
		}
	}
}

func (id *identity) close() {
	id.cancel()
	id.renewer.Wait()
}

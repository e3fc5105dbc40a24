package daemon

import (
	"context"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/exposure"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// refuseOpenNewCluster returns an error if this start would create a cluster that is open to the network. It must come
// before anything is created, and leaves other problems of the journal to the opening of it.
func (p *process) refuseOpenNewCluster(ctx context.Context) error {
	refusal := exposure.Refusal(exposure.Find(p.Config, nil))
	if refusal == nil || p.openStorage != nil {
		return nil
	}
	store, err := storage.Connect(ctx, p.Config, p.Log)
	if err != nil {
		return err
	}
	defer store.Close()
	isUnused, err := store.IsUnused(ctx)
	mayCreate := store.ZooKeeper == nil || p.NewCluster
	if isUnused || mayCreate && storage.IsMissing(err) {
		return refusal
	}
	return nil
}

// guardPlainHTTP keeps credentials from crossing the network unencrypted, unless that is allowed.
func (p *process) guardPlainHTTP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cluster := p.engine.View().Cluster()
		switch {
		case !exposure.RestrictsAPI(p.Config, cluster) || !p.api.SendsCredentialsRemotely(r):
			next.ServeHTTP(w, r)
		case cluster == nil: // it may be one that was created open
			p.api.RefuseUntilLoaded(w)
		default:
			p.api.RefusePlainHTTP(w, exposure.Advice(exposure.PlainHTTPChoices()))
		}
	})
}

// exposures returns what needs the attention of admins.
func (p *process) exposures(v *engine.View) (all []api.Attention) {
	for _, e := range exposure.Find(p.Config, v.Cluster()) {
		all = append(all, e.Attention())
	}
	if failure := p.protectFailure.Load(); failure != nil {
		all = append(all, api.Attention{
			Reason:  api.AttentionJournalOpen,
			Message: "the journal in ZooKeeper cannot be protected: " + *failure,
			Diagnosis: api.Diagnosis{
				Cause:       "The journal in ZooKeeper cannot be protected: " + *failure + ".",
				Consequence: exposure.JournalConsequence,
				NextStep:    "Give `journal.credentials` all permissions on that znode.",
				Command:     "perigee doctor",
			},
		})
	}
	return all
}

// protectRetries is the delay between attempts to protect the journal.
var protectRetries = retry.Backoff{Min: time.Second, Max: time.Minute}

// protectJournal closes the znodes that were created without credentials. It waits until this scheduler leads: a
// standby would lock out a leader that has no credentials yet.
func (p *process) protectJournal(ctx context.Context) error {
	isInZooKeeper := p.storage != nil && p.storage.ZooKeeper != nil
	for failures := 1; isInZooKeeper && p.Config.Journal.Credentials != ""; failures++ {
		if _, err := p.engine.Await(ctx, func(v *engine.View) bool { return v.Leads }); err != nil {
			break
		}
		closed, err := p.storage.ZooKeeper.Protect(ctx)
		if closed > 0 {
			p.Log.Info("protected the journal with journal.credentials", "part", "journal", "znodes", closed)
		}
		if err == nil || ctx.Err() != nil {
			break
		}
		p.protectFailure.Store(new(err.Error()))
		retry.Sleep(ctx, protectRetries.Delay(failures))
	}
	p.protectFailure.Store(nil)
	<-ctx.Done()
	return nil
}

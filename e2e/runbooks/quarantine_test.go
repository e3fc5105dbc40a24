package runbooks

import (
	"log/slog"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// skipReplay is a journal.Applier that ignores the journal's content.
type skipReplay struct{}

func (skipReplay) Record(string, []byte) error { return nil }
func (skipReplay) Past([]*record.Entry) error  { return nil }
func (skipReplay) Apply([]*record.Entry) error { return nil }

// quarantine writes the records of a leader that has failed on these jobs, since no known input makes one fail.
func (w *workload) quarantine(jobs ...string) {
	w.stopAll()
	settings, _, err := config.LoadServer(w.path(w.schedulers[0].name+".yaml"), nil, nil)
	require.NoError(w, err)
	store, err := storage.Connect(w.Context(), settings, slog.New(slog.DiscardHandler))
	require.NoError(w, err)
	defer store.Close()
	journal, err := store.Open(w.Context(), storage.Join)
	require.NoError(w, err)
	defer journal.Close()
	next, err := journal.Lead(w.Context(), skipReplay{})
	require.NoError(w, err)

	entry := &record.Entry{Index: next.Index, Epoch: next.Epoch, At: time.Now().UnixMilli()}
	for _, job := range jobs {
		q := core.Quarantine{Owner: core.Owner{Kind: api.QuarantineJob, Name: job}, Reason: "the leader failed"}
		rec, _ := q.Record(entry.At)
		value, err := proto.Marshal(rec)
		require.NoError(w, err)
		entry.Puts = append(entry.Puts, &record.Put{Key: q.Key(), Value: value})
	}
	require.NoError(w, journal.Append(w.Context(), []*record.Entry{entry}))
	w.startAll()
}

// releaseQuarantines quarantines every job. The long run ends meanwhile, and the leader changes.
func releaseQuarantines(w *workload) {
	var all []string
	for name := range jobs {
		all = append(all, "shop/test/"+name)
	}
	w.quarantine(all...)
	w.must("touch " + w.longRun + ".end")
	w.store.await(w.T, "the output of the long run", func(body string) bool { return body == w.longRun+"\n" })
	stepDown(w)
	w.await(hasEndpoint)
	for _, job := range all {
		require.Contains(w, w.follow("perigee quarantine list"), job)
		require.Contains(w, w.must("! perigee pause "+job+" 2>&1"), "is quarantined")
		w.must(w.about(job, "perigee quarantine remove NAME"))
	}
}

func removeQuarantinedJob(w *workload) {
	const job = "shop/test/web"
	w.quarantine(job)
	w.must(w.about(job, "perigee job remove JOB") + " --yes")
	w.await("! " + hasEndpoint)
	w.must("perigee deploy web.yaml")
}

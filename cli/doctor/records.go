package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// Checks of the scheduler's state read the journal, which needs no token. If a running scheduler has locked a file
// journal, they query that scheduler instead.

// journalRecords has the records that checks need, by key.
type journalRecords struct {
	cluster         *record.Cluster // nil before the first start
	quarantines     map[string]api.Quarantine
	agents          map[string]api.Agent
	jobsWithSources map[string]*record.Job
	err             error // why the journal could not be read
}

// readJournal reads the journal on its first call.
func (d *doctor) readJournal(ctx context.Context) *journalRecords {
	if d.records != nil {
		return d.records
	}
	r := &journalRecords{quarantines: map[string]api.Quarantine{}, agents: map[string]api.Agent{},
		jobsWithSources: map[string]*record.Job{}}
	d.records = r
	s, err := storage.Connect(ctx, d.Config, d.log)
	if err == nil {
		defer s.Close()
		_, err = s.Read(ctx, "", r)
	}
	if err != nil {
		*r = journalRecords{err: err}
	}
	return r
}

func (r *journalRecords) Record(key string, value []byte) (err error) {
	switch {
	case key == record.KeyCluster:
		r.cluster = new(record.Cluster)
		err = migrate.Unmarshal(value, r.cluster)
	case strings.HasPrefix(key, record.PrefixQuarantine):
		var q record.Quarantine
		err = proto.Unmarshal(value, &q)
		r.quarantines[key] = api.Quarantine{Kind: api.QuarantineKind(q.Kind), Name: q.Name, Reason: q.Reason}
	case strings.HasPrefix(key, record.PrefixAgent):
		var a record.Agent
		err = proto.Unmarshal(value, &a)
		r.agents[key] = api.Agent{Host: a.Host, ArtifactMethod: a.ArtifactMethod.API(), NoOverlay: a.NoOverlay}
	case strings.HasPrefix(key, record.PrefixJob):
		job := new(record.Job)
		err = proto.Unmarshal(value, job)
		delete(r.jobsWithSources, key)
		if len(job.Sources) > 0 && !job.Removing {
			r.jobsWithSources[key] = job
		}
	}
	return err
}

func (*journalRecords) Past([]*record.Entry) error { return nil }

func (r *journalRecords) Apply(group []*record.Entry) error {
	for _, entry := range group {
		for _, p := range entry.GetPuts() {
			if err := r.Record(p.GetKey(), p.GetValue()); err != nil {
				return err
			}
		}
		for _, key := range entry.GetDeletes() {
			delete(r.quarantines, key)
			delete(r.agents, key)
			delete(r.jobsWithSources, key)
		}
	}
	return nil
}

// listRecords returns the stored items of readJournal, or else the list at a path of the API.
func listRecords[T any](ctx context.Context, d *doctor, stored map[string]T, path string) (items []T, err error) {
	if d.records.err == nil || !d.schedulerRunning {
		for _, key := range slices.Sorted(maps.Keys(stored)) {
			items = append(items, stored[key])
		}
		return items, nil
	}
	client, err := d.peerClient()
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	for query := ""; ; {
		var page api.Page[T]
		if err := d.getJSON(ctx, client, path+query, &page); err != nil {
			return nil, err
		}
		items, query = append(items, page.Items...), "?cursor="+url.QueryEscape(page.Next)
		if page.Next == "" {
			return items, nil
		}
	}
}

func (d *doctor) getJSON(ctx context.Context, client *http.Client, path string, result any) error {
	return d.requestJSON(ctx, client, http.MethodGet, path, result)
}

func (d *doctor) requestJSON(ctx context.Context, client *http.Client, method, path string, result any) error {
	req, err := http.NewRequestWithContext(ctx, method, d.url+path, nil)
	if err != nil {
		return err
	}
	if d.token != "" {
		req.Header.Set("Authorization", "Bearer "+d.token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return errors.New(rootCause(err))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the scheduler responds with %s", resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(result)
}

package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// preloaded returns a Preloader that has added, dropped and again added each job, like that of a standby.
func preloaded(cfg Config, records map[string]Record) *Preloader {
	var jobs []*record.Job
	deploys, tasks := map[string][]*record.Deploy{}, map[string][]*record.Task{}
	for _, key := range sortedKeys(records) {
		switch m := records[key].(type) {
		case *record.Job:
			if records[JobOwner(m).Key()] == nil {
				jobs = append(jobs, m)
			}
		case *record.Deploy:
			deploys[m.Job] = append(deploys[m.Job], m)
		case *record.Task:
			tasks[m.Job] = append(tasks[m.Job], m)
		}
	}
	p := NewPreloader(cfg)
	for _, j := range slices.Concat(jobs, jobs) {
		p.Drop(j.Key)
		p.Add(j, deploys[j.Key], slices.Values(tasks[j.Key]))
	}
	return p
}

func TestPreloader_DropLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	p := preloaded(Config{}, newDatacenter(t, 400, 40).records)
	require.Len(t, p.core.taskByID, 400)
	for _, job := range sortedKeys(p.rest) {
		p.Drop(job)
	}
	require.Empty(t, p.core.jobByKey)
	require.Empty(t, p.core.taskByID)
	require.Empty(t, p.core.placer.Agents())
	require.Zero(t, p.core.running)
}

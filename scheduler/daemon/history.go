package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/history"
)

// historyTimeout is how long startup waits for the history. If the history does not respond, the running scheduler
// keeps retrying.
const historyTimeout = 10 * time.Second

// openHistory opens the configured history. It fails if the history must not be used, but not if it is
// unreachable.
func (p *process) openHistory(ctx context.Context) error {
	address := p.Config.HistoryURL()
	if address == config.NoHistory {
		return nil
	}
	c := p.Config.History
	h, err := history.New(history.Options{
		URL: address, Cluster: p.Config.Cluster, IsLeader: p.leads, Held: func() engine.Durable {
			return p.engine.Held()
		},
		CheckSuccessor: p.checkHistorySuccessor,
		Keep:           c.Keep.Std(), EventsKeep: c.EventsKeep.Std(), Size: int64(c.Size),
		Log: p.Log.With("part", "history"), Now: p.Now,
	})
	if err != nil {
		return fmt.Errorf("history.url: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	if err := h.Open(ctx); err != nil {
		return fmt.Errorf("history.url: %w", err)
	}
	p.history = h
	return nil
}

// engineHistory returns the history for the engine, or nil if there is none.
func (p *process) engineHistory() engine.History {
	if p.history == nil {
		return nil
	}
	return p.history
}

// apiHistory returns the history for the API, or nil if there is none.
func (p *process) apiHistory() httpapi.History {
	if p.history == nil {
		return nil
	}
	return p.history
}

var (
	historyUp  = prometheus.NewDesc("perigee_history_up", "1 while the history can be written.", nil, nil)
	historyLag = prometheus.NewDesc("perigee_history_lag_entries",
		"Entries of the journal that are not in the history yet.", nil, nil)
	historyBehind = prometheus.NewDesc("perigee_history_lag_seconds",
		"Age of the oldest record or event that waits for the history.", nil, nil)
	historyWaiting = prometheus.NewDesc("perigee_history_waiting",
		"Finished records and events that wait for the history.", nil, nil)
	historyMemory = prometheus.NewDesc("perigee_history_waiting_bytes",
		"Approximate memory of the records and events that wait for the history.", nil, nil)
	historyBatches = prometheus.NewDesc("perigee_history_batches_total",
		"Transactions that were written to the history.", nil, nil)
	historyRecords = prometheus.NewDesc("perigee_history_records_total",
		"Finished tasks, runs and deploys that were written to the history.", nil, nil)
	historyEvents = prometheus.NewDesc("perigee_history_events_total",
		"Events that were written to the history.", nil, nil)
	historyErrors = prometheus.NewDesc("perigee_history_errors_total",
		"Attempts to write to the history that failed.", nil, nil)
	historySeconds = prometheus.NewDesc("perigee_history_write_seconds_total",
		"Time that writing to the history took.", nil, nil)
	historyDeleted = prometheus.NewDesc("perigee_history_deleted_total",
		"Rows that were deleted from the history because of their age or the size limit.", nil, nil)
	historyOverflow = prometheus.NewDesc("perigee_history_overflows_total",
		"Times that the history's queue exceeded its memory limit, forcing a resync.", nil, nil)
	historyLost = prometheus.NewDesc("perigee_history_lost_events",
		"Events that the history has lost to overflows.", nil, nil)
	historyRows = prometheus.NewDesc("perigee_history_rows",
		"Rows in the history, by kind; events are in blocks of several.", []string{"kind"}, nil)
	historyBytes = prometheus.NewDesc("perigee_history_bytes", "Bytes that the history has in use.", nil, nil)
)

// historyCollector exports the metrics of a history.
type historyCollector struct{ history *history.History }

func (c historyCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{historyUp, historyLag, historyBehind, historyWaiting, historyMemory,
		historyBatches, historyRecords,
		historyEvents, historyErrors, historySeconds, historyDeleted, historyOverflow, historyLost,
		historyRows, historyBytes} {
		out <- d
	}
}

func (c historyCollector) Collect(out chan<- prometheus.Metric) {
	s := c.history.Stats()
	emit := func(d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, kind, value, labels...)
	}
	const asGauge, asCounter = prometheus.GaugeValue, prometheus.CounterValue
	emit(historyUp, asGauge, boolToFloat(s.Up))
	emit(historyLag, asGauge, float64(s.Lag))
	emit(historyBehind, asGauge, s.Behind.Seconds())
	emit(historyWaiting, asGauge, float64(s.Waiting))
	emit(historyMemory, asGauge, float64(s.WaitingBytes))
	emit(historyBatches, asCounter, float64(s.Batches))
	emit(historyRecords, asCounter, float64(s.Records))
	emit(historyEvents, asCounter, float64(s.Events))
	emit(historyErrors, asCounter, float64(s.Errors))
	emit(historySeconds, asCounter, s.WriteTime.Seconds())
	emit(historyDeleted, asCounter, float64(s.Deleted))
	emit(historyOverflow, asCounter, float64(s.Drops))
	emit(historyLost, asGauge, float64(s.LostEvents))
	for kind, n := range s.Rows {
		emit(historyRows, asGauge, float64(n), kind)
	}
	emit(historyBytes, asGauge, float64(s.Bytes))
}

package engine

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// migrationBatchBytes is the size from which a migration's writes are committed, and the next entry begins.
const migrationBatchBytes = journal.MaxEntryBytes / 2

// migrate brings the journal's records up to record.Version. The writer must not be running.
func (l *leadership) migrate(ctx context.Context, w *writer) error {
	v := l.e.View()
	changes, err := migrate.State(v.Cluster(), v.scan(""), l.e.now().UnixMilli())
	if err != nil {
		return &unreadableError{err}
	}
	if len(changes) == 0 {
		return nil
	}
	from := v.Cluster().RecordVersion
	var batch []core.Write
	size := 0
	for i, change := range changes {
		for _, write := range change {
			batch = append(batch, core.Write(write))
			size += len(write.Key) + proto.Size(write.Record)
		}
		if size < migrationBatchBytes && i < len(changes)-1 {
			continue
		}
		if err := w.writeNow(ctx, core.Ready{Writes: batch}); err != nil {
			return fmt.Errorf("migrate the records: %w", err)
		}
		batch, size = nil, 0
	}
	l.e.log.Info("migrated the records", "from", from, "to", record.Version, "changes", len(changes))
	return nil
}

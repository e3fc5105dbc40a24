package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
)

// maxBackups limits concurrent backups. Each keeps a processor busy.
const maxBackups = 2

// backupHandlers makes backups of the state.
type backupHandlers struct {
	*handlerDeps
	running chan struct{} // semaphore: one element per backup in progress
}

// backupState returns a backup of this scheduler's state. A view never changes, so the backup does not
// block the loop, and all records are as of one index.
func (s backupHandlers) backupState(ctx context.Context, v *engine.View, in *ReadParams) (*huma.StreamResponse, error) {
	cluster := v.Cluster()
	if cluster == nil {
		return nil, newProblem(http.StatusServiceUnavailable, "there is no state yet: no scheduler has led so far").
			withKind("unavailable").retryAfter(1)
	}
	select {
	case s.running <- struct{}{}:
	default:
		return nil, newProblem(http.StatusServiceUnavailable, "%d backups are in progress already",
			maxBackups).withKind("unavailable").retryAfter(5)
	}
	h := backup.Header{
		Cluster: s.Cluster, Incarnation: cluster.Incarnation, Framework: cluster.FrameworkId,
		Index: v.Index, Epoch: v.Epoch,
		RecordVersion: cluster.RecordVersion,
		At:            time.Now().UTC(), Program: s.Version, Records: backup.CountKinds(v.Keys()),
	}
	c := callerOf(ctx)
	s.Log.Info("backup started", "by", c.Name, "from", c.from) // changes nothing, so the audit log has no entry
	return stream(func(ctx context.Context, w *responseWriter) {
		defer func() { <-s.running }()
		ctx, cancel := s.credentialContext(ctx)
		defer cancel()
		setBinaryHeaders(w)
		w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", backup.FileName(h)))
		w.Header().Set(api.HeaderIndex, strconv.FormatUint(v.Index, 10))
		w.WriteHeader(http.StatusOK)
		if w.head {
			return
		}
		if _, err := backup.Write(deadlineWriter{ctx, w}, h, v.Records("")); err != nil {
			s.Log.Info("backup aborted", "error", err)
			panic(http.ErrAbortHandler) // the client must not consider the backup complete
		}
	}), nil
}

// deadlineWriter extends the connection's write deadline with each write, and fails once ctx ends.
type deadlineWriter struct {
	ctx context.Context
	w   *responseWriter
}

func (p deadlineWriter) Write(b []byte) (int, error) {
	if p.ctx.Err() != nil {
		return 0, context.Cause(p.ctx)
	}
	extendDeadline(p.w)
	return p.w.Write(b)
}

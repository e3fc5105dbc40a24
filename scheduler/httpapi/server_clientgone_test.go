package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

type timedOutWriter struct{ http.ResponseWriter }

func (timedOutWriter) Write([]byte) (int, error) { return 0, context.DeadlineExceeded }

// A page of the web interface gives up on a hung history, and huma then panics because it cannot write the response.
func TestRecover_AClientThatHasGivenUpIsNoBug(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	s := &handlerDeps{Log: slog.New(slog.NewTextHandler(&log, nil))}
	w := &responseWriter{ResponseWriter: timedOutWriter{httptest.NewRecorder()}}
	require.PanicsWithValue(t, http.ErrAbortHandler, func() {
		defer s.recover(w, httptest.NewRequest(http.MethodGet, "/v1/history/runs", nil))
		_, err := w.Write([]byte("{}"))
		panic(fmt.Errorf("error marshaling response: %w", err))
	})
	require.Empty(t, log.String())
}

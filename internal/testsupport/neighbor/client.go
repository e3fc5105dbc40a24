package neighbor

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/mesos/mesos-go/api/v1/lib/encoding/framing"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/recordio"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

const (
	schedulerPath = "/api/v1/scheduler"
	operatorPath  = "/api/v1"
)

// client calls a master's scheduler and operator APIs.
type client struct{ address, streamID string }

type message interface{ Marshal() ([]byte, error) }

// stream is the response to SUBSCRIBE.
type stream struct {
	body    io.Closer
	records framing.Reader
}

func (s *stream) next() (*scheduler.Event, error) {
	record, err := s.records.ReadFrame()
	if err != nil {
		return nil, fmt.Errorf("read event: %w", err)
	}
	e := new(scheduler.Event)
	return e, e.Unmarshal(record)
}

// subscribe opens a stream that ends with ctx.
func (c *client) subscribe(ctx context.Context, call *scheduler.Call) (*stream, error) {
	resp, err := c.post(ctx, schedulerPath, call)
	if err != nil {
		return nil, err
	}
	c.streamID = resp.Header.Get("Mesos-Stream-Id")
	return &stream{resp.Body, recordio.NewReader(resp.Body)}, nil
}

func (c *client) call(call *scheduler.Call) error {
	_, err := c.exchange(schedulerPath, call)
	return err
}

func (c *client) operate(call *operator.Call) (*operator.Response, error) {
	body, err := c.exchange(operatorPath, call)
	if err != nil {
		return nil, err
	}
	resp := new(operator.Response)
	return resp, resp.Unmarshal(body)
}

func (c *client) exchange(path string, call message) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	resp, err := c.post(ctx, path, call)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

func (c *client) post(ctx context.Context, path string, call message) (*http.Response, error) {
	body, err := call.Marshal()
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("Accept", "application/x-protobuf")
	if c.streamID != "" {
		req.Header.Set("Mesos-Stream-Id", c.streamID)
	}
	resp, err := http.DefaultClient.Do(req)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body) // the status alone will do
		return nil, fmt.Errorf("POST %s: %s: %s", req.URL, resp.Status, text)
	}
	return resp, err
}

package short

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/mesos/mesos-go/api/v1/lib/recordio"
)

// message is a call or an event of Mesos's scheduler or executor API.
type message interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// mesosClient is a client of either API. It uses Protocol Buffers, which cost Mesos less than JSON, and keeps its
// connections open.
type mesosClient struct {
	url, streamID string
	http          *http.Client
}

func newMesosClient(url string) *mesosClient {
	const connections = 8
	transport := &http.Transport{MaxConnsPerHost: connections, MaxIdleConnsPerHost: connections}
	return &mesosClient{url: url, http: &http.Client{Transport: transport}}
}

// subscribe returns a function that reads the next event. The subscription ends with ctx.
func (c *mesosClient) subscribe(ctx context.Context, call message) (next func(event message) error, err error) {
	resp, err := c.post(ctx, call)
	if err != nil {
		return nil, err
	}
	c.streamID = resp.Header.Get("Mesos-Stream-Id")
	records := recordio.NewReader(resp.Body)
	return func(event message) error {
		record, err := records.ReadFrame()
		if err != nil {
			return err
		}
		return event.Unmarshal(record)
	}, nil
}

func (c *mesosClient) call(ctx context.Context, call message) error {
	resp, err := c.post(ctx, call)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func (c *mesosClient) post(ctx context.Context, call message) (*http.Response, error) {
	body, err := call.Marshal()
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("Accept", "application/x-protobuf")
	if c.streamID != "" {
		req.Header.Set("Mesos-Stream-Id", c.streamID)
	}
	resp, err := c.http.Do(req)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body) // the status alone will do
		return nil, fmt.Errorf("POST %s: %s: %s", c.url, resp.Status, text)
	}
	return resp, err
}

package autoscale

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	plaintext "github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/scheduler/autoscale/policy"
)

const (
	// queryTimeout includes the wait for the team's other queries.
	queryTimeout = 10 * time.Second
	// maxResponse is far more than one sample needs.
	maxResponse = 1 << 20
	maxMessage  = 400
	// maxResultAge is the age at which a result is stale, as from a cache. It allows for clocks that differ.
	maxResultAge = 5 * time.Minute
)

// Prometheus runs instant queries.
type Prometheus struct {
	URL       string // may have a user, a password and parameters
	Tenant    string // of Mimir or Cortex; "" for none
	TokenFile string // has a bearer token; "" for none
	Transport http.RoundTripper
}

// response is the body of a response of Prometheus's HTTP API.
type response struct {
	Status, Error string
	Warnings      []string
	IsPartial     bool // only in VictoriaMetrics
	Data          struct {
		ResultType string
		Result     json.RawMessage
	}
}

// query returns the value of an expression.
func (p *Prometheus) query(ctx context.Context, promql string) policy.Query {
	resp, err := p.post(ctx, promql)
	if err != nil {
		return policy.Query{Problem: err.Error()}
	}
	value, err := resp.value(time.Now())
	if err != nil {
		return policy.Query{Problem: err.Error()}
	}
	reason := resp.partialReason()
	return policy.Query{Value: value, Partial: reason != "", Problem: reason}
}

// infoPrefix begins the notes on a query's style. Prometheus lists them separately, but Thanos among its warnings.
const infoPrefix = "PromQL info:"

// partialReason returns why the result may lack data, or "". Thanos and remote read report that with a warning.
func (r *response) partialReason() string {
	for _, warning := range r.Warnings {
		if !strings.HasPrefix(warning, infoPrefix) {
			return "Prometheus warns: " + shorten(warning)
		}
	}
	if r.IsPartial {
		return "the response is partial, since the server cannot reach all of its storage nodes"
	}
	return ""
}

func (p *Prometheus) post(ctx context.Context, promql string) (*response, error) {
	form := url.Values{"query": {promql}, "timeout": {queryTimeout.String()}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.URL, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, errors.New("autoscale.prometheus.url is invalid")
	}
	req.URL.Path = strings.TrimSuffix(req.URL.Path, "/") + "/api/v1/query"
	if p.Tenant != "" {
		req.Header.Set("X-Scope-OrgID", p.Tenant)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header["Idempotency-Key"] = nil // is not sent, but lets the client retry on a connection that has gone stale
	if p.TokenFile != "" {
		token, err := os.ReadFile(p.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("read autoscale.prometheus.token_file: %w", rootCause(err))
		}
		req.Header.Set("Authorization", "Bearer "+string(bytes.TrimSpace(token)))
	}
	resp, err := (&http.Client{Transport: p.Transport, CheckRedirect: redirect.WithoutCredentials}).Do(req)
	if err != nil {
		return nil, unreachable(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	if err != nil {
		return nil, unreachable(err)
	}
	var decoded response
	switch err := json.Unmarshal(body, &decoded); {
	case len(body) > maxResponse:
		return nil, fmt.Errorf("its result has more than %d MiB: aggregate it, as with sum()", maxResponse>>20)
	case err == nil && decoded.Status == "error":
		return nil, errors.New("it failed in Prometheus: " + shorten(decoded.Error))
	case err != nil || decoded.Status != "success" || resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("got status %d%s and no result from Prometheus: check autoscale.prometheus",
			resp.StatusCode, quoteRejection(resp, body))
	}
	return &decoded, nil
}

// quoteRejection returns the text of an error response in parentheses, such as Mimir's "no org id". It omits pages.
func quoteRejection(resp *http.Response, body []byte) string {
	isText := strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain")
	text := shorten(string(body))
	if resp.StatusCode < http.StatusBadRequest || !isText || text == "" {
		return ""
	}
	return " (" + text + ")"
}

// shorten makes a message of Prometheus fit for a record.
func shorten(message string) string { return plaintext.OneLine(message, maxMessage) }

func unreachable(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("timeout waiting for Prometheus")
	}
	return fmt.Errorf("cannot reach Prometheus: %w", rootCause(err))
}

// rootCause drops the context of an error, which has addresses and paths of the operator.
func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// value returns the number in a scalar, or in a vector with one sample.
func (r *response) value(now time.Time) (float64, error) {
	var sample [2]any // a time and a value
	var err error
	switch r.Data.ResultType {
	case "scalar":
		err = json.Unmarshal(r.Data.Result, &sample)
	case "vector":
		var vector []struct{ Value [2]any }
		switch err = json.Unmarshal(r.Data.Result, &vector); {
		case err != nil:
		case len(vector) == 0:
			return 0, errors.New("it returns no data: check the metric's name and labels, and that it is scraped")
		case len(vector) > 1:
			return 0, errors.New("it returns more than one series: aggregate them, as with sum()")
		default:
			sample = vector[0].Value
		}
	default:
		return 0, fmt.Errorf("it returns a %.20s: it must return an instant vector or a scalar", r.Data.ResultType)
	}
	at, hasTime := sample[0].(float64)
	text, _ := sample[1].(string)
	value, parseErr := strconv.ParseFloat(text, 64)
	switch {
	case err != nil || parseErr != nil || !hasTime:
		return 0, errors.New("its result is not a number")
	case float64(now.Unix())-at > maxResultAge.Seconds():
		return 0, errors.New("its result is stale: check Prometheus's clock, and any cache in front of it")
	}
	return value, nil
}

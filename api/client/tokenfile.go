package client

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// WithTokenFile reads the token from a file for each request, so that it can be renewed. WithToken takes precedence.
func WithTokenFile(path string) Option { return func(c *Client) { c.tokenFile = path } }

// NewInTask returns a client with the identity of the task that the program runs in. The job must set identity.api.
func NewInTask(options ...Option) (*Client, error) {
	tokenFile := os.Getenv(api.TokenFileVariable)
	if tokenFile == "" {
		return nil, errors.New(api.TokenFileVariable + " is not set: add identity: {api: true} to the job")
	}
	defaults := []Option{WithTokenFile(tokenFile)}
	if path := os.Getenv("PERIGEE_CA"); path != "" {
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read the CA certificates of PERIGEE_CA: %w", err)
		}
		pool := x509.NewCertPool()
		pool.AppendCertsFromPEM(pem)
		defaults = append(defaults, WithAuthorities(pool))
	}
	return New(os.Getenv("PERIGEE_API"), append(defaults, options...)...)
}

// authorize adds the client's token to a request, if it has one.
func (c *Client) authorize(h http.Header) error {
	token := c.token
	if token == "" && c.tokenFile != "" {
		text, err := os.ReadFile(c.tokenFile)
		if err != nil { // a Problem, so that streams and writes do not retry it like a lost connection
			return &api.Problem{Status: http.StatusUnauthorized, Title: http.StatusText(http.StatusUnauthorized),
				Detail: "read the token: " + err.Error()}
		}
		token = strings.TrimSpace(string(strict.ToUTF8OrRaw(text)))
	}
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
	return nil
}

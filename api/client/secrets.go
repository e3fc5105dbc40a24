package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

const secretsPath = "/v1/secrets"

// secretPath returns the path and the query for a secret named team/name or team/stage/name.
func secretPath(name string) (string, url.Values, error) {
	parts := strings.Split(name, "/")
	if len(parts) < 2 || len(parts) > 3 || slices.Contains(parts, "") {
		return "", nil, fmt.Errorf("%q is not the name of a secret: write it as shop/database, "+
			"or as shop/prod/database for the jobs of one stage", name)
	}
	q := url.Values{}
	if len(parts) == 3 {
		q.Set("stage", parts[1])
	}
	return secretsPath + "/" + url.PathEscape(parts[0]) + "/" + url.PathEscape(parts[len(parts)-1]), q, nil
}

// Secrets returns the stored secrets of a team, or of all if team is "", by name. They have no values.
func (c *Client) Secrets(ctx context.Context, team string) ([]api.StoredSecret, error) {
	q := url.Values{}
	setParam(q, "team", team)
	page, err := get[api.Page[api.StoredSecret]](ctx, c, secretsPath, q)
	if err != nil {
		return nil, err
	}
	return page.Items, nil
}

// Secret returns a stored secret, without its values.
func (c *Client) Secret(ctx context.Context, name string) (*api.StoredSecret, error) {
	path, q, err := secretPath(name)
	if err != nil {
		return nil, err
	}
	return get[api.StoredSecret](ctx, c, path, q)
}

// SetSecret creates a new version of a stored secret.
func (c *Client) SetSecret(
	ctx context.Context, name string, r api.SecretRequest, o WriteOptions,
) (*api.WrittenSecret, error) {
	return c.writeSecret(ctx, name, "", r, o)
}

// RollBackSecret stores the values of an earlier version of a secret as a new version.
func (c *Client) RollBackSecret(
	ctx context.Context, name string, r api.SecretRollbackRequest, o WriteOptions,
) (*api.WrittenSecret, error) {
	return c.writeSecret(ctx, name, "/rollback", r, o)
}

func (c *Client) writeSecret(
	ctx context.Context, name, action string, r any, o WriteOptions,
) (*api.WrittenSecret, error) {
	path, q, err := secretPath(name)
	if err != nil {
		return nil, err
	}
	body, err := encode(r)
	if err != nil {
		return nil, err
	}
	req := request{method: http.MethodPost, path: path + action, query: q, body: body}
	return writeAs[api.WrittenSecret](ctx, c, req, o)
}

// RemoveSecret removes a stored secret. With force, it does so even if jobs use it.
func (c *Client) RemoveSecret(ctx context.Context, name string, force bool, o WriteOptions) (*api.Changed, error) {
	path, q, err := secretPath(name)
	if err != nil {
		return nil, err
	}
	if force {
		q.Set("force", "true")
	}
	return writeAs[api.Changed](ctx, c, request{method: http.MethodDelete, path: path, query: q}, o)
}

// ResealSecrets encrypts all stored secrets with the first key of the schedulers.
func (c *Client) ResealSecrets(ctx context.Context, o WriteOptions) (*api.ResealedSecrets, error) {
	return writeAs[api.ResealedSecrets](ctx, c, request{method: http.MethodPost, path: secretsPath + "/reseal"}, o)
}

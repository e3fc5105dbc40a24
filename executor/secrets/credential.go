package secrets

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// source is a Vault path with its parameters. All secrets of a source come from one response, because every read of a
// path such as database/creds/shop creates a new account.
type source struct {
	path   string
	params url.Values
	fields map[string]string // by secret name
}

// sources is keyed by path and normalized query, so the order and escaping of parameters do not matter.
type sources map[string]*source

func (all sources) add(from api.SecretSource, name string) {
	path, query, _ := strings.Cut(from.Path, "?")
	params, _ := url.ParseQuery(query) // validated with the job
	key := path + "?" + params.Encode()
	if all[key] == nil {
		all[key] = &source{path: path, params: params, fields: map[string]string{}}
	}
	all[key].fields[name] = from.Field
}

// credential is the result of reading a source once.
type credential struct {
	source    *source
	token     *token
	values    map[string][]byte // by secret name
	variables []string          // the environment variables that expire with it, sorted

	lease *lease          // nil for KV secrets and static roles
	ctx   context.Context // bounds the renewal of lease

	reread    chan struct{} // closed once its source has been read again
	isBlocked bool          // the last attempt at that has failed

	static       bool      // Vault rotates it on its own schedule
	lastRotation string    // Vault's timestamp, compared only for equality
	nextRotation time.Time // as announced by its TTL
}

// issuerFields are the fields of a certificate response that stay valid when the certificate expires.
var issuerFields = []string{"ca_chain", "issuing_ca", "private_key_type"}

// read reads and validates a source, and starts renewing its lease. It stores nothing.
func (v *session) read(ctx context.Context, t *token, src *source) (*credential, error) {
	task := &v.secrets.task
	if version := src.params.Get("version"); src.params.Has("version") && !vaultapi.IsWrite(src.params) {
		if _, err := strconv.ParseUint(version, 10, 31); err != nil { // Vault would return the newest version
			return nil, permanentf("%q is not a version of %s: use a number, or remove ?version", version, src.path)
		}
	}
	if err := src.checkWrite(ctx, t.client); err != nil {
		return nil, err
	}
	resp, err := t.client.Read(ctx, src.path, src.params)
	if err != nil {
		return nil, src.explain(err, task.team())
	}
	c := &credential{source: src, token: t, values: map[string][]byte{}, reread: make(chan struct{})}
	if src.params.Has("version") && !vaultapi.IsWrite(src.params) && resp.Data["metadata"] == nil {
		return nil, permanentf("%s in Vault has no versions: remove ?version, which only KV version 2 has", src.path)
	}
	fields := secretFields(resp.Data)
	for _, name := range slices.Sorted(maps.Keys(src.fields)) {
		field := src.fields[name]
		if fields[field] == nil {
			return nil, permanentf("secret %s: %s in Vault has no field %s, but %s",
				name, src.path, field, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
		}
		if string(fields[field]) == "null" {
			return nil, permanentf("secret %s: field %s of %s in Vault is null", name, field, src.path)
		}
		c.values[name] = decodeValue(fields[field])
		if err := task.validate(name, c.values[name]); err != nil {
			return nil, err
		}
		if !task.Secrets[name].File && !slices.Contains(issuerFields, field) {
			c.variables = append(c.variables, name)
		}
	}
	if resp.LeaseID != "" {
		c.lease, c.ctx = newLease(resp.LeaseID, "the lease of "+src.path, resp.TTL.Duration(), resp.Renewable), t.ctx
	} else if ttl := certificateTTL(resp.Data); ttl > 0 {
		c.lease, c.ctx = newLease("", "the certificate from "+src.path, ttl, false), v.ctx
	} else {
		ttl, c.static = staticRoleTTL(resp.Data)
		c.lastRotation, c.nextRotation = string(resp.Data["last_vault_rotation"]), time.Now().Add(ttl)
		return c, nil
	}
	v.workers.Go(func() { c.lease.maintain(c.ctx, t.client) })
	return c, nil
}

// checkWrite rejects parameters for a KV secret. They make the request a write, which would replace the secret.
func (src *source) checkWrite(ctx context.Context, client *vaultapi.Client) error {
	if !vaultapi.IsWrite(src.params) {
		return nil
	}
	engine, err := client.EngineOf(ctx, src.path)
	switch {
	case err != nil && vaultapi.IsRetryable(err):
		return err
	case engine == "kv" || engine == "generic":
		return permanentf("read %s: the only parameter of a KV secret is version", src.path)
	}
	return nil // after any other error, the write fails with a better message
}

// explain adds advice to a read error, and marks it as permanent unless a retry may succeed.
func (src *source) explain(err error, team string) error {
	path, isWrite := src.path, vaultapi.IsWrite(src.params)
	switch verdict := vaultapi.Classify(err); {
	case verdict.Class == retry.Transient:
		return err
	case !isWrite && (verdict.NeedsWrite || verdict.Class == retry.Denied && src.isCertificate()):
		return permanentf("%s in Vault takes parameters: write them as "+
			"vault:%s?common_name=shop.example.com#certificate", path, path)
	case isWrite && strings.Contains(path, "/data/"):
		return permanentf("read %s: the only parameter of a KV secret is version: %w", path, err)
	case verdict.Class == retry.Denied && isWrite:
		return permanentf("Vault does not let team %s write to %s: its policy needs the update capability", team, path)
	case verdict.Class == retry.Denied:
		return permanentf("Vault does not let team %s read %s: the policy of its role has to allow it%s",
			team, path, kvHint(path))
	case verdict.Class == retry.Missing && src.params.Has("version"):
		return permanentf("there is no version %s of %s in Vault%s", src.params.Get("version"), path, kvHint(path))
	case verdict.Class == retry.Missing:
		return permanentf("there is no %s in Vault%s", path, kvHint(path))
	}
	return permanentf("read %s: %w", path, err)
}

// isCertificate reports whether the path has the form of the PKI engine's MOUNT/issue/ROLE.
func (src *source) isCertificate() bool {
	segments := strings.Split(src.path, "/")
	return len(segments) == 3 && segments[1] == "issue"
}

// kvHint suggests the API path of a KV version 2 secret, whose data/ segment the vault kv commands hide.
func kvHint(path string) string {
	mount, rest, _ := strings.Cut(path, "/")
	endpoint, _, _ := strings.Cut(rest, "/")
	isDynamic := slices.Contains([]string{"creds", "static-creds", "issue", "sts"}, endpoint)
	if strings.Contains("/"+path, "/data/") || rest == "" || isDynamic {
		return ""
	}
	return ". In version 2 of its KV engine, the path would be " + mount + "/data/" + rest
}

// secretFields returns the fields of a secret. KV version 2 nests them next to metadata.
func secretFields(data map[string]json.RawMessage) map[string]json.RawMessage {
	var meta struct {
		Version int `json:"version"`
	}
	var fields map[string]json.RawMessage
	if len(data) == 2 && json.Unmarshal(data["metadata"], &meta) == nil && meta.Version > 0 &&
		json.Unmarshal(data["data"], &fields) == nil {
		return fields
	}
	return data
}

// certificateTTL returns the remaining validity of a certificate, and 0 for any other response.
func certificateTTL(data map[string]json.RawMessage) time.Duration {
	var expiration int64
	if data["certificate"] == nil || json.Unmarshal(data["expiration"], &expiration) != nil {
		return 0
	}
	return vaultapi.Seconds(expiration - time.Now().Unix()).Duration()
}

// staticRoleTTL returns the time until the next rotation of a static role. Their responses have no lease.
func staticRoleTTL(data map[string]json.RawMessage) (ttl time.Duration, ok bool) {
	var seconds vaultapi.Seconds
	if data["last_vault_rotation"] == nil && data["rotation_period"] == nil {
		return 0, false
	}
	err := json.Unmarshal(data["ttl"], &seconds)
	return seconds.Duration(), err == nil
}

// decodeValue returns a string without quotes, a certificate chain as PEM, and anything else as JSON.
func decodeValue(value json.RawMessage) []byte {
	var text string
	if json.Unmarshal(value, &text) == nil {
		return []byte(text)
	}
	var chain []string
	if json.Unmarshal(value, &chain) == nil && len(chain) > 0 && strings.HasPrefix(chain[0], "-----BEGIN ") {
		return []byte(strings.Join(chain, "\n") + "\n")
	}
	return value
}

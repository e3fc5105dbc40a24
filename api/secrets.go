package api

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Secret is a reference to a secret: where a task finds it, and where its value comes from. It never contains the
// value.
type Secret struct {
	// Where the value comes from: `NAME#FIELD` for a secret of the job's team in Perigee, `vault:PATH#FIELD` for Vault,
	// or `file:PATH` for a file on the agent, which is read as the job's user when the task starts. In Vault,
	// `PATH?version=3` reads a version of a KV secret, and other parameters make the request a write. References with
	// the same path and parameters share one response.
	From string `json:"from" alone:"true" mask:"none"`
	// Whether the task gets a file in the directory `$PERIGEE_SECRETS` instead of a variable.
	File bool `json:"file,omitempty"`
	// Permissions of the file, in octal. By default they are 0400.
	Mode string `json:"mode,omitempty" mask:"none"`
	// Owner of the file in an image: `USER` or `USER:GROUP`, as names or IDs. By default it is the task's user.
	Owner string `json:"owner,omitempty" mask:"none"`
	// What happens when a stored secret gets a new version; start by default.
	OnChange SecretChange `json:"on_change,omitempty"`
}

// SecretChange is when tasks get the new version of a secret.
type SecretChange string

// What happens when a secret gets a new version.
const (
	SecretAtStart SecretChange = "start" // each task gets the newest version when it starts (the default)
	// the new version is rolled out like a deploy, and rolled back if instances fail
	SecretByDeploy SecretChange = "deploy"
)

// SecretStore is a backend that stores secrets.
type SecretStore string

// The stores of secrets.
const (
	StorePerigee SecretStore = "perigee" // the cluster's journal
	StoreVault   SecretStore = "vault"
	StoreFile    SecretStore = "file" // the agent's disk
)

// SecretSource is the location of a value: the parsed From of a Secret.
type SecretSource struct {
	Store SecretStore
	Path  string // name of a secret of the job's team, path in Vault with its parameters after a ?, or path of a file
	Field string // "" for a file
}

const (
	maxSecrets = 100
	// MaxSecretValue is the maximum size of a secret. Linux allows a variable no more than 128 KiB.
	MaxSecretValue = 64 * KiB
	// ownTeam stands for the job's team in a source, so that templates can name it.
	ownTeam = "team"
)

var (
	secretField = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.:-]{0,254}$`)
	secretFile  = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$`)
	secretMode  = lazyregexp.New(`^0?[0-7]{3}$`)
)

const secretFieldRule = "it must be up to 255 letters, digits, _, ., : and -, and begin with a letter, digit or _"

// CheckSecretField returns an error if name is not a valid field name for a stored secret.
func CheckSecretField(name string) error {
	if !secretField().MatchString(name) {
		return fmt.Errorf("%q is not a field of a secret: %s", strict.Shorten(name), secretFieldRule)
	}
	return nil
}

// Source parses From. team is the job's team: jobs have no access to the secrets of other teams. Errors do not quote an
// invalid name, since it may be a password that was written here by mistake.
func (s Secret) Source(team string) (SecretSource, error) {
	if name, ok := strings.CutPrefix(s.From, "file:"); ok {
		if !path.IsAbs(name) || path.Clean(name) != name {
			return SecretSource{}, fmt.Errorf(
				"%q is not the absolute path of a file: write it as file:/etc/shop/tls.key", strict.Shorten(name))
		}
		return SecretSource{Store: StoreFile, Path: name}, nil
	}
	name, field, ok := strings.Cut(s.From, "#")
	if !ok || name == "" || field == "" {
		return SecretSource{}, errors.New("does not say which secret and which of its fields: " +
			"write it as database#password, vault:secret/data/shop/tls#key or file:/etc/shop/tls.key")
	}
	if vaultPath, ok := strings.CutPrefix(name, "vault:"); ok {
		vaultPath, parameters, _ := strings.Cut(vaultPath, "?")
		_, err := url.ParseQuery(parameters)
		if vaultPath = strings.Trim(vaultPath, "/"); vaultPath == "" ||
			path.Clean(vaultPath) != vaultPath || err != nil {
			return SecretSource{}, errors.New("is not a path in Vault: write it as vault:secret/data/shop/tls#key, " +
				"and parameters as vault:pki/issue/shop?common_name=shop.example.com#certificate")
		}
		if parameters != "" {
			vaultPath += "?" + parameters
		}
		return SecretSource{Store: StoreVault, Path: vaultPath, Field: field}, nil
	}
	owner := team
	if first, rest, hasTeam := strings.Cut(name, "/"); hasTeam {
		owner, name = first, rest
	}
	switch {
	case !isJobPart(name), owner != team && !isJobPart(owner):
		return SecretSource{}, errors.New("has no name of a secret before the #: it must be 1 to 63 lower-case " +
			"letters, digits and inner hyphens, without a stage; if this is the value, " +
			"store it with `perigee secret set`")
	case !secretField().MatchString(field):
		return SecretSource{}, errors.New("has no field of a secret after the #: " + secretFieldRule)
	case owner != team && owner != ownTeam:
		return SecretSource{}, fmt.Errorf("is a secret of the team %s: a job of %s can only use those of its own team",
			owner, team)
	}
	return SecretSource{Store: StorePerigee, Path: name, Field: field}, nil
}

// checkSecrets checks the secrets of a job.
func (p *problems) checkSecrets(s Spec) {
	team := JobKey(s.Job).Team()
	for _, name := range slices.Sorted(maps.Keys(s.Secrets))[:p.checkCount("secrets", len(s.Secrets), maxSecrets)] {
		at, ref := strict.Join("secrets", name), s.Secrets[name]
		_, inEnv := s.Env[name]
		switch err := CheckVariable(name); {
		case ref.File && !secretFile().MatchString(name):
			p.add(at, name, "%q is not the name of a file: it must be up to 128 letters, digits, _, . and -, "+
				"and not begin with . or -", strict.Shorten(name))
		case !ref.File && err != nil:
			p.add(at, name, "%v", err)
		case !ref.File && inEnv:
			p.add(at, name, "%s is in env, too: leave it out there", name)
		}
		if p.checkRequired(at+".from", ref.From, 1024) {
			source, err := ref.Source(team)
			if err != nil {
				p.add(at+".from", nil, "%v", err)
			}
			p.forbid(ref.OnChange != "" && err == nil && source.Store != StorePerigee, at+".on_change",
				"Perigee only knows when its own secrets change")
			if source.Store == StoreFile && s.Image != "" {
				p.add(at+".from", ref.From, "is a file of the agent, which a task in an image does not see: "+
					"store the secret with `perigee secret set`, or mount its directory as a volume")
			}
		}
		p.checkEnum(at+".on_change", string(ref.OnChange), string(SecretAtStart), string(SecretByDeploy))
		p.forbid(ref.Mode != "" && !ref.File, at+".mode", "only a file has permissions: add file: true")
		p.forbid(ref.Owner != "" && !ref.File, at+".owner", "only a file has an owner: add file: true")
		p.checkOwner(at+".owner", ref.Owner, s.Image)
		if ref.Mode != "" && !secretMode().MatchString(ref.Mode) {
			p.add(at+".mode", ref.Mode, "%q is not a mode: write it as \"0400\"", strict.Shorten(ref.Mode))
		}
	}
	p.checkSecretArgs(s)
}

// SecretsIn returns the names of the spec's secrets that are in a store, sorted.
func (s *Spec) SecretsIn(store SecretStore) (names []string) {
	team := JobKey(s.Job).Team()
	for _, name := range slices.Sorted(maps.Keys(s.Secrets)) {
		if from, err := s.Secrets[name].Source(team); err == nil && from.Store == store {
			names = append(names, name)
		}
	}
	return names
}

// VaultPaths returns the paths that a task with this spec reads in Vault, sorted.
func (s *Spec) VaultPaths() (paths []string) {
	team := JobKey(s.Job).Team()
	for _, name := range s.SecretsIn(StoreVault) {
		from, _ := s.Secrets[name].Source(team) // valid, or SecretsIn would not have returned it
		paths = append(paths, from.Path)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// argVariable matches a variable reference in args, or an escaped $.
var argVariable = lazyregexp.New(`\$\$|\$\(([\w.-]+)\)`)

// checkSecretArgs rejects secrets in args: everyone on the agent can list the arguments of processes.
func (p *problems) checkSecretArgs(s Spec) {
	secretIn := map[string]string{} // by variable
	for name, ref := range s.Secrets {
		if !ref.File {
			secretIn[name] = name
		}
	}
	if len(secretIn) == 0 {
		return
	}
	for variable, text := range s.EnvTemplates {
		for name := range references(text) {
			if s.isSecretVariable(name) {
				secretIn[variable] = name
			}
		}
	}
	s.visitArguments(func(at, word string) {
		for _, found := range argVariable().FindAllStringSubmatch(word, -1) {
			if name, ok := secretIn[found[1]]; ok {
				p.add(at, word, "has the secret %s, which everyone on the agent could read in the list of "+
					"processes: let the program read the variable", name)
			}
		}
	})
}

func (s *Spec) isSecretVariable(name string) bool {
	ref, ok := s.Secrets[name]
	return ok && !ref.File
}

// Permissions returns the permissions of the secret's file.
func (s Secret) Permissions() uint32 {
	if mode, err := strconv.ParseUint(s.Mode, 8, 32); err == nil {
		return uint32(mode)
	}
	return 0o400
}

// SecretsPath is the path at which executors request the secrets of their tasks from schedulers.
const SecretsPath = "/v1/executor/secrets"

// SecretsRequest is an executor's request to a scheduler for the secrets of its task.
type SecretsRequest struct {
	Task string `json:"task"`
	Key  string `json:"key"` // from the task's definition
	// Again means that the task already has its secrets, and only needs a new Vault login.
	Again bool `json:"again,omitempty"`
}

// TaskSecrets is the response to a SecretsRequest.
type TaskSecrets struct {
	Values map[string][]byte `json:"values,omitempty"` // values from Perigee's store, by their names in the spec
	Vault  *VaultAccess      `json:"vault,omitempty"`  // nil unless the task has secrets in Vault
	// Logins for the hosts that artifacts come from, each a user and a password, or a token.
	Logins map[string]string `json:"logins,omitempty"`
	// BucketsGranted confirms that the task's team may read its s3:// artifacts, also from the agent's cache.
	BucketsGranted bool `json:"buckets_granted,omitempty"`
}

// VaultAccess lets an executor log in to Vault, once.
type VaultAccess struct {
	URL       string `json:"url"`
	Namespace string `json:"namespace,omitempty"`
	CA        string `json:"ca,omitempty"` // certificates to trust in addition to the system roots, as PEM
	// Token is a wrapping token. Whoever unwraps it first gets the task's own token.
	Token string   `json:"token"`
	Valid Duration `json:"valid"` // TTL of the wrapping token
}

package api

import (
	"maps"
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Identity requests signed tokens that name the task. Each token has one audience, so that a service that receives it
// cannot use it at another.
type Identity struct {
	// Audience of the token in the file `$PERIGEE_IDENTITY_FILE`, which is `identity.jwt` in `$PERIGEE_SECRETS`.
	Audience string `json:"audience,omitempty" otherwise:"aud" mask:"none"`
	// Audiences of more tokens, by name. Each is in the file `$PERIGEE_SECRETS/NAME.jwt`.
	Audiences map[string]string `json:"audiences,omitempty" mask:"none"`
	// ARN of the IAM role that AWS's SDKs assume. The task gets `AWS_ROLE_ARN`, `AWS_WEB_IDENTITY_TOKEN_FILE` and
	// `AWS_ROLE_SESSION_NAME`. It cannot have `AWS_ACCESS_KEY_ID`, which SDKs would prefer.
	AWSRole string `json:"aws_role,omitempty" otherwise:"role,role_arn" mask:"none"`
	// Whether the task gets a token for Perigee's API, with the roles that were granted to its job. It sets
	// `PERIGEE_API`, `PERIGEE_TOKEN_FILE`, and with `api.tls.ca` also `PERIGEE_CA`.
	API bool `json:"api,omitempty"`
}

// The files of an identity, in the directory of the task's secrets.
const (
	audienceTokenFile = "identity.jwt"
	awsTokenFile      = "aws.jwt"
	apiTokenFile      = "perigee.jwt"
	// IdentityCAFile has the CA certificates of the schedulers, for a task that calls their API.
	IdentityCAFile = "perigee-ca.pem"
)

// TokenFileVariable names the file with a token for Perigee's API.
const TokenFileVariable = "PERIGEE_TOKEN_FILE"

// maxAudiences bounds the signatures that one request of an executor costs.
const maxAudiences = 5

var (
	audiencePattern = lazyregexp.New(`^[!-~]{1,255}$`)
	roleARN         = lazyregexp.New(`^arn:[a-z-]{1,32}:iam:[\w-]{0,32}:\w{0,32}:role/[!-~]{1,576}$`)
)

// Tokens returns the audience of each token, by the name of its file. issuer is the audience of Perigee's API.
func (i *Identity) Tokens(issuer string) map[string]string {
	tokens := map[string]string{}
	for name, audience := range i.Audiences {
		tokens[name+".jwt"] = audience
	}
	if i.Audience != "" {
		tokens[audienceTokenFile] = i.Audience
	}
	if i.AWSRole != "" {
		tokens[awsTokenFile] = "sts.amazonaws.com"
	}
	if i.API {
		tokens[apiTokenFile] = issuer
	}
	return tokens
}

// IdentityVariables returns the variables that lead programs to the tokens in dir, and to the API at apiURL.
func (d *Definition) IdentityVariables(dir, apiURL string) map[string]string {
	i := d.Spec.Identity
	if i == nil {
		return nil
	}
	env := map[string]string{}
	if i.Audience != "" {
		env["PERIGEE_IDENTITY_FILE"] = path.Join(dir, audienceTokenFile)
	}
	if i.AWSRole != "" {
		env["AWS_ROLE_ARN"], env["AWS_ROLE_SESSION_NAME"] = i.AWSRole, d.Task
		env["AWS_WEB_IDENTITY_TOKEN_FILE"] = path.Join(dir, awsTokenFile)
	}
	if i.API {
		env["PERIGEE_API"], env[TokenFileVariable] = apiURL, path.Join(dir, apiTokenFile)
		if d.CA != "" {
			env["PERIGEE_CA"] = path.Join(dir, IdentityCAFile)
		}
	}
	return env
}

// HasCredentials reports whether the job's tasks get secrets or identity tokens.
func (s *Spec) HasCredentials() bool { return len(s.Secrets) > 0 || s.Identity != nil }

func (p *problems) checkIdentity(s Spec) {
	i := s.Identity
	if i == nil || p.checkCount("identity.audiences", len(i.Audiences), maxAudiences) < len(i.Audiences) {
		return
	}
	files := slices.Sorted(maps.Keys(i.Tokens("")))
	if len(files) == 0 {
		p.add("identity", nil, "requests no token: set audience, audiences, aws_role or api")
	}
	if i.Audience != "" {
		p.checkAudience("identity.audience", i.Audience)
	}
	for _, name := range slices.Sorted(maps.Keys(i.Audiences)) {
		at := strict.Join("identity.audiences", name)
		if !isJobPart(name) || slices.Contains([]string{audienceTokenFile, awsTokenFile, apiTokenFile}, name+".jwt") {
			p.add(at, name, "%q cannot name a token: it must be 1 to 63 lower-case letters, digits and inner "+
				"hyphens, other than identity, aws and perigee", strict.Shorten(name))
		}
		p.checkAudience(at, i.Audiences[name])
	}
	if i.AWSRole != "" {
		p.checkAWSRole(s)
	}
	for _, name := range append(files, IdentityCAFile) {
		if _, ok := s.Secrets[name]; ok {
			p.add(strict.Join("secrets", name), name, "is a file of the job's identity too: choose another name")
		}
	}
}

func (p *problems) checkAudience(at, audience string) {
	if !audiencePattern().MatchString(audience) {
		p.add(at, audience, "%q is not an audience: it must be 1 to 255 ASCII characters without spaces, "+
			"such as sts.amazonaws.com", strict.Shorten(audience))
	}
}

// ConflictingVariables returns the variables that a task with this identity, which may be nil, must not get from
// elsewhere. They include static keys, which AWS's SDKs would silently prefer to the role.
func (i *Identity) ConflictingVariables() []string {
	if i == nil || i.AWSRole == "" {
		return nil
	}
	return []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN",
		"AWS_ACCESS_KEY", "AWS_SECRET_KEY", // older names
		"AWS_ROLE_ARN", "AWS_ROLE_SESSION_NAME", "AWS_WEB_IDENTITY_TOKEN_FILE"}
}

func (p *problems) checkAWSRole(s Spec) {
	const at = "identity.aws_role"
	if role := s.Identity.AWSRole; !roleARN().MatchString(role) {
		p.add(at, role, "%q is not the ARN of a role: write it as arn:aws:iam::123456789012:role/shop",
			strict.Shorten(role))
	}
	for _, name := range s.Identity.ConflictingVariables() {
		if ref, isSecret := s.Secrets[name]; s.Env[name]+s.EnvTemplates[name] != "" || isSecret && !ref.File {
			p.add(at, nil, "conflicts with the job's variable %s: remove one of them", name)
		}
	}
}

// IdentityTokensPath is the path at which executors request the identity tokens of their tasks.
const IdentityTokensPath = "/v1/executor/identity"

// IdentityTokensRequest is an executor's request for its task's tokens. The stored spec decides their audiences.
type IdentityTokensRequest struct {
	Task    string `json:"task"`
	Key     string `json:"key"` // from the task's definition, or from the last response
	Renewal bool   `json:"renewal,omitempty"`
}

// IdentityTokens is the response to an IdentityTokensRequest.
type IdentityTokens struct {
	Tokens map[string][]byte `json:"tokens"` // by file name
	TTL    Duration          `json:"ttl"`    // a duration, so that the agent's clock does not matter
	Key    string            `json:"key"`    // for the next request; it changes with the schedulers' secrets key
	API    string            `json:"api"`    // URL at which the task reaches Perigee's API
}

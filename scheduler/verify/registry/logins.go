package registry

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/perigee-sched/perigee/api/secret"
)

// Login holds the credentials for a registry; the zero value is anonymous.
type Login struct{ user, password string }

// ParseLogin parses user:password. It returns no login for anything else, such as a token.
func ParseLogin(text string) Login {
	user, password, ok := strings.Cut(text, ":")
	if !ok || user == "" || password == "" {
		return Login{}
	}
	return Login{user, password}
}

// Format hides the password from logs, whatever the format.
func (l Login) Format(f fmt.State, _ rune) { fmt.Fprint(f, l.user, ":", secret.Hidden) }

func (l Login) authenticator() authn.Authenticator {
	if (l == Login{}) {
		return authn.Anonymous
	}
	return &authn.Basic{Username: l.user, Password: l.password}
}

// Logins has the logins by registry.
type Logins map[string]Login

// dockerConfig is the format of Docker's config.json, as far as it is used.
type dockerConfig struct {
	Auths map[string]dockerAuth `json:"auths"`
}

type dockerAuth struct {
	Auth          string `json:"auth,omitempty"`
	Username      string `json:"username,omitempty"`
	Password      string `json:"password,omitempty"`
	IdentityToken string `json:"identitytoken,omitempty"`
}

// ReadLogins reads a file in the format of Docker's config.json. Errors do not quote it.
func ReadLogins(path string) (Logins, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var f dockerConfig
	if err := json.Unmarshal(text, &f); err != nil {
		return nil,
			fmt.Errorf(`%s is not like Docker's config.json: {"auths": {"registry.example.com": {"username": "…", "password": "…"}}}`, path)
	}
	all := Logins{}
	for key, a := range f.Auths {
		login, err := a.login()
		if err != nil {
			return nil, fmt.Errorf("%s: the login of %s %w", path, key, err)
		}
		registry, err := registryOf(key)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all[registry] = login
	}
	return all, nil
}

func (a dockerAuth) login() (Login, error) {
	l := Login{a.Username, a.Password}
	if a.Auth != "" {
		text, err := base64.StdEncoding.DecodeString(a.Auth)
		var ok bool
		l.user, l.password, ok = strings.Cut(string(text), ":")
		if err != nil || !ok {
			return l, errors.New("has an auth that is not user:password in base64")
		}
	}
	switch {
	case a.IdentityToken != "":
		return l, errors.New(
			"is an identity token, which Mesos's agents cannot use: create a user name and a password for them")
	case l.user == "" || l.password == "":
		return l, errors.New("is missing: Docker may have put it into a credential helper, " +
			"which Perigee does not use; `skopeo login --authfile FILE REGISTRY` writes it to a file")
	}
	return l, nil
}

// registryOf returns the registry of an entry. Docker writes some with https:// and a path.
func registryOf(key string) (string, error) {
	_, address, isURL := strings.Cut(key, "://")
	if !isURL {
		address = key
	}
	host, path, _ := strings.Cut(address, "/")
	switch {
	case path != "" && !isURL:
		return "", fmt.Errorf("the login of %s is for a part of a registry, and Mesos's agents use one for all of %s",
			key, host)
	case strings.HasSuffix("."+host, "."+dockerHub): // Docker writes https://index.docker.io/v1/
		return dockerHub, nil
	}
	return host, nil
}

// DockerConfig returns the Docker config.json that Mesos's agents need to pull a job's image. It has only the login for
// the image's registry, including the password, and is nil if there is no login.
func (c *Client) DockerConfig(job, image string) []byte {
	r, err := parseReference(image)
	if err != nil {
		return nil
	}
	return c.Login(job, r.registry()).DockerConfig(image)
}

// DockerConfig returns a Docker config.json with the login for an image's registry, or nil if it is anonymous.
func (l Login) DockerConfig(image string) []byte {
	r, err := parseReference(image)
	if err != nil || l == (Login{}) {
		return nil
	}
	// Strings only.
	text, _ := json.Marshal(dockerConfig{
		map[string]dockerAuth{
			r.registry(): {Auth: base64.StdEncoding.EncodeToString([]byte(l.user + ":" + l.password))},
		},
	})
	return text
}

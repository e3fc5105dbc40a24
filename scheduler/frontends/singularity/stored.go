package singularity

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/cut"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

type object = map[string]any

func toJSON(value any) []byte {
	text, _ := json.Marshal(value) // plain data
	return text
}

func toObject(value any) (o object) {
	_ = json.Unmarshal(toJSON(value), &o)
	return o
}

// shelf is a series of labels that hold an object as a client sent it, because clients compare what they read back.
type shelf struct {
	prefix string
	labels int // at most
}

var (
	requestShelf = shelf{migrate.LabelPrefix + "sent.request.", 4}
	deployShelf  = shelf{migrate.LabelPrefix + "sent.deploy.", 24}
)

// Limits of a spec.
const maxLabels, maxLabelBytes, maxVariableBytes = 64, 1024, 32 << 10

func fingerprint(state any) string {
	digest := api.Digest(toJSON(state))
	return digest[len(digest)-8:] + " "
}

func (sh shelf) clear(s *api.Spec) {
	s.Labels = maps.Clone(s.Labels)
	maps.DeleteFunc(s.Labels, func(name, _ string) bool { return strings.HasPrefix(name, sh.prefix) })
}

// store reports whether the object fits. state is the part of the spec that it describes.
func (sh shelf) store(s *api.Spec, o object, state any) bool {
	sh.clear(s)
	text := fingerprint(state) + string(toJSON(o))
	for i := 0; text != "" && i < sh.labels; i++ {
		n := len(cut.Head(text, maxLabelBytes))
		s.Labels[sh.prefix+strconv.Itoa(i)], text = text[:n], text[n:]
	}
	if text != "" || len(s.Labels) > maxLabels || len(toJSON(s)) > api.MaxSpec {
		sh.clear(s)
		return false
	}
	return true
}

// load returns nil if nothing is stored, or if a job file has changed the state and kept the labels.
func (sh shelf) load(s *api.Spec, state any) (o object) {
	var all strings.Builder
	for i := range sh.labels {
		all.WriteString(s.Labels[sh.prefix+strconv.Itoa(i)])
	}
	if text, ok := strings.CutPrefix(all.String(), fingerprint(state)); ok {
		_ = json.Unmarshal([]byte(text), &o)
	}
	return o
}

// secretsVariable has the secrets of a deploy outside its env, by path. Viewers see labels, but not a variable with
// such a name.
const secretsVariable = "SINGULARITY_DEPLOY_SECRETS"

// inSpec replaces the values that the spec has too.
const inSpec = "…"

// deployTraits is the same for deployers and viewers, and before and after the image is pinned.
func deployTraits(s *api.Spec) any {
	m := s.WithoutSecrets()
	m.Command = strings.TrimSuffix(m.Command, secret.Marker) // stored fingerprints are without markers
	for i, arg := range m.Args {
		m.Args[i] = strings.TrimSuffix(arg, secret.Marker)
	}
	image, _, _ := strings.Cut(m.Image, "@")
	m.Resources.Max = api.MaxResources{} // a job file may add it to a deploy
	return []any{m.Command, m.Args, image, m.Resources, m.Ports, len(m.Artifacts), slices.Sorted(maps.Keys(m.Env))}
}

// specValues returns the strings of a deploy that can be read from its spec, by path.
func specValues(s *api.Spec, d *migrate.Deploy) map[string]string {
	values := map[string]string{".command": unwrapCommand(s)}
	for name, value := range s.Env {
		values[".env."+name] = value
	}
	for i, name := range d.EmbeddedPaths() {
		values[fmt.Sprintf(".executorData.embeddedArtifacts.%d.content", i)] = cmp.Or(s.Files[name].Base64,
			base64.StdEncoding.EncodeToString([]byte(s.Files[name].Content)))
	}
	return values
}

// rewrite replaces the strings in a decoded value, in place. f also gets the previous item of a list.
func rewrite(value any, at, previous string, f func(at, previous, text string) string) any {
	switch v := value.(type) {
	case string:
		return f(at, previous, v)
	case []any:
		for i, item := range v {
			v[i] = rewrite(item, at+"."+strconv.Itoa(i), previous, f)
			previous, _ = item.(string)
		}
	case object:
		for name := range v {
			v[name] = rewrite(v[name], at+"."+name, "", f)
		}
	}
	return value
}

func isSecret(at, previous, text string) bool {
	name, _, isAssignment := strings.Cut(text, "=")
	joined := previous + " " + text
	return secret.IsSensitive(at) || slices.ContainsFunc(strings.Split(at, "."), secret.IsSensitive) ||
		isAssignment && secret.IsSensitive(name) || strings.HasSuffix(at, ".content") ||
		secret.IsSensitive(previous) || secret.MaskText(joined) != joined ||
		strings.Contains(text, "://") && secret.MaskURL(text) != text
}

// storeDeploy reports whether the deploy fits into the spec.
func storeDeploy(s *api.Spec, d *migrate.Deploy) bool {
	fields, values, secrets := toObject(d.Fields), specValues(s, d), map[string]string{}
	delete(fields, "loadBalancerOptions") // they may have secrets that are not strings
	rewrite(fields, "", "", func(at, previous, text string) string {
		if value, ok := values[at]; ok && value == text {
			return inSpec
		} else if text == inSpec || isSecret(at, previous, text) {
			secrets[at] = text
			return secret.Hidden
		}
		return text
	})
	original, hidden := s.Env, string(toJSON(secrets))
	if len(secrets) > 0 {
		s.Env = map[string]string{}
		maps.Copy(s.Env, original)
		s.Env[secretsVariable] = hidden
	}
	if len(hidden) > maxVariableBytes || !deployShelf.store(s, fields, deployTraits(s)) {
		s.Env = original
		deployShelf.clear(s)
		return false
	}
	return true
}

// loadDeploy returns a deploy as it was sent, with the secrets that the spec has for this caller, or nil.
func loadDeploy(s *api.Spec) object {
	fields := deployShelf.load(s, deployTraits(s))
	d, err := migrate.ParseDeploy(toJSON(fields))
	if fields == nil || err != nil {
		return nil
	}
	values, secrets := specValues(s, d), map[string]string{}
	_ = json.Unmarshal([]byte(s.Env[secretsVariable]), &secrets) // fails for viewers
	rewrite(fields, "", "", func(at, _, text string) string {
		if hidden, ok := secrets[at]; ok {
			return hidden
		} else if text == inSpec {
			return values[at]
		} else if text == secret.Hidden && s.Env[secretsVariable] == secret.Hidden {
			return text + secret.Marker
		}
		return text
	})
	if s.Balancer != nil && s.Balancer.Options != nil {
		fields["loadBalancerOptions"] = s.Balancer.Options
	}
	return fields
}

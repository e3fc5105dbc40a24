// Package passwords finds passwords that package secret misses, for text that is committed or ends up in the log of a
// build: imported job files, and plans. Package secret cannot take these rules, since it also decides which labels
// tasks get, and which specs are valid.
package passwords

import (
	"regexp"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	quoted = `"[^"\n]*"|'[^'\n]*'`
	// earlierArguments is what may stand between a program and one of its options.
	earlierArguments = `(?: (?:` + quoted + `|[^;&|\n"']|\\[\s\S])*?)? `
	argument         = `(` + quoted + `|[^\s;&]+)`
	curlUser         = `\bcurl` + earlierArguments + `(?:-[a-zA-Z]*u *|--user +)`
)

var (
	// passwordName matches names such as DB_PW and REDISCLI_AUTH.
	passwordName = lazyregexp.New(`(?i)(pw|(^|[_.-])auth|requirepass|masterauth)$`)
	// notAPassword matches the switches and the methods of authentication that such names may also have.
	notAPassword = lazyregexp.New(`(?i)^(|0|1|true|false|on|off|yes|no|none|null|(en|dis)abled?|required|` +
		`optional|basic|digest|plain|login|password|token|trust|md5|ldap|oauth2?|oidc|saml|jwt|kerberos)$`)
	// patterns match a password in a text. Their group is the password.
	patterns = []func() *regexp.Regexp{
		lazyregexp.New(`--(?:requirepass|masterauth)[ =]+(` + quoted + `|[^\s;&-][^\s;&]*)`),
		lazyregexp.New(`\b[A-Z\d_]*(?:PW|_AUTH)=` + argument),
		lazyregexp.New(`\w:([^\s/]\S*)@(?:tcp|unix)\(`), // a data source name of MySQL
		lazyregexp.New(`jdbc:oracle:\w+:\w+/([^\s"']+)@`),
		lazyregexp.New(`(?i)authorization: *(?:bearer|basic) +([^\s"']+)`),
		lazyregexp.New(`(?:^|["'])Bearer ([^\s"']+)(?:$|["'])`),
	}
	// optionPatterns are like patterns, for the short options that mean a password only to certain programs.
	optionPatterns = []func() *regexp.Regexp{
		lazyregexp.New(curlUser + `["'][^\s:]*:([^"'\n]+)`),
		lazyregexp.New(curlUser + `[^\s:"']*:` + argument),
		lazyregexp.New(`\b(?:mysql|mariadb)[\w-]*` + earlierArguments + `-p` + argument),
		lazyregexp.New(`\bredis-cli` + earlierArguments + `-a +` + argument),
		lazyregexp.New(`\b(?:mongosh|docker login)` + earlierArguments + `-p +` + argument),
		lazyregexp.New(`\bsshpass +-p *` + argument),
	}
	// reference matches a variable, or the output of a command.
	reference = lazyregexp.New(`\$(\w+|\{\w+\}|\([^()]*\))`)
)

// IsNamed reports whether the name of a variable shows that its value is a password.
func IsNamed(name, value string) bool {
	return passwordName().MatchString(name) && !notAPassword().MatchString(value)
}

// HideReferences masks the variables and the output of commands in a text.
func HideReferences(text string) string {
	return reference().ReplaceAllLiteralString(text, secret.Hidden)
}

// InText reports whether a text has a password. A reference to a variable is none.
func InText(text string) bool {
	text = HideReferences(text)
	return maskText(text) != text
}

func maskText(text string) string { return mask(mask(text, patterns), optionPatterns) }

func mask(text string, patterns []func() *regexp.Regexp) string {
	for _, pattern := range patterns {
		var out strings.Builder
		done := 0
		for _, match := range pattern().FindAllStringSubmatchIndex(text, -1) {
			from, to := match[2], match[3]
			value := HideReferences(strings.Trim(text[from:to], `"'`))
			if value != secret.Hidden && !notAPassword().MatchString(value) {
				out.WriteString(text[done:from] + secret.Hidden)
				done = to
			}
		}
		text = out.String() + text[done:]
	}
	return text
}

// MaskJSON returns a copy of a named, decoded JSON value with its passwords masked.
func MaskJSON(name string, value any) any {
	switch v := value.(type) {
	case string:
		if IsNamed(name, v) {
			return secret.Hidden
		}
		return maskText(v)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = MaskJSON("", v[i])
			if i > 0 && isPasswordArgument(v[i-1], v[i]) {
				out[i] = secret.Hidden
			}
		}
		maskOptions(out)
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			out[key] = MaskJSON(key, v[key])
		}
		return out
	}
	return value
}

// isPasswordArgument reports whether an item of a list is the value of an option such as --password.
func isPasswordArgument(previous, item any) bool {
	option, _ := previous.(string)
	value, _ := item.(string)
	awaitsValue := strings.HasPrefix(option, "-") && !strings.ContainsAny(option, "= ")
	isValue := value != "" && !strings.HasPrefix(value, "-")
	isForPassword := secret.IsSensitive(option) || option == "--requirepass" || option == "--masterauth"
	return awaitsValue && isValue && isForPassword
}

// toWord keeps an item of a list one word of a command line.
var toWord = strings.NewReplacer(" ", "_", `"`, "_", "'", "_", ";", "_", "&", "_", "|", "_", "\n", "_")

// maskOptions masks the items that optionPatterns match in a command that is written as a list.
func maskOptions(command []any) {
	words := make([]string, len(command))
	for i, item := range command {
		text, _ := item.(string)
		words[i] = toWord.Replace(text)
	}
	for i, word := range strings.Split(mask(strings.Join(words, " "), optionPatterns), " ") {
		if i < len(words) && word != words[i] {
			command[i] = secret.Hidden
		}
	}
}

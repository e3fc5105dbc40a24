package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/exit"
)

// readSecrets reads the values of FIELD=VALUE arguments into a request.
func (a *app) readSecrets(secret string, args []string, r *api.SecretRequest) error {
	r.Fields, r.Binary = map[string]string{}, map[string]string{}
	piped := ""
	for _, arg := range args {
		field, text, ok := strings.Cut(arg, "=")
		_, asText := r.Fields[field]
		switch {
		case !ok:
			return exit.Usagef("name a field with its value: %s=- reads it from standard input", field)
		case asText || r.Binary[field] != "":
			return exit.Usagef("%s is there twice", field)
		}
		value := []byte(text)
		switch file, isFile := strings.CutPrefix(text, "@"); {
		case text == "-" && isTerminal(a.In):
			fmt.Fprintf(a.Err, "%s of %s: ", field, secret)
			typed, err := term.ReadPassword(int(a.In.(*os.File).Fd()))
			fmt.Fprintln(a.Err)
			if err != nil {
				return fmt.Errorf("read %s: %w", field, err)
			}
			if strings.HasPrefix(string(typed), "-----BEGIN ") && !strings.Contains(string(typed), "-----END ") {
				return exit.Usagef("the prompt reads one line, and this key has several: write %s=@FILE", field)
			}
			value = typed
		case text == "-":
			if piped != "" {
				return exit.Usagef("standard input has one value, and both %s and %s ask for it: "+
					"read files with %s=@FILE", piped, field, field)
			}
			piped = field
			all, err := a.readSecretValue(a.In, field)
			if err != nil {
				return err
			}
			value = strict.TrimSingleLine(all)
		case isFile:
			f, err := os.Open(file)
			if err != nil {
				return exit.Usagef("%s: %v", field, err)
			}
			value, err = a.readSecretValue(f, field)
			f.Close()
			if err != nil {
				return err
			}
			if len(strict.TrimSingleLine(value)) < len(value) {
				a.warn(
					fmt.Sprintf("%s ends with a newline, which becomes part of %s: to store it without, "+
						"write %[2]s=- < %[1]s", file, field))
			}
		default:
			a.warn(fmt.Sprintf("your shell may keep the value of %s in its history: write %s=- to type it",
				field, field))
		}
		if len(value) == 0 {
			return exit.Usagef("%s has no value", field)
		}
		if utf8.Valid(value) {
			r.Fields[field] = string(value)
		} else {
			r.Binary[field] = base64.StdEncoding.EncodeToString(value)
		}
	}
	return nil
}

// readSecretValue reads a value, and returns an error if it exceeds api.MaxSecretValue.
func (a *app) readSecretValue(in io.Reader, field string) ([]byte, error) {
	value, err := io.ReadAll(io.LimitReader(in, int64(api.MaxSecretValue)+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", field, err)
	}
	if len(value) > int(api.MaxSecretValue) {
		return nil, exit.Usagef("%s has more than the %s that are allowed", field, api.MaxSecretValue)
	}
	return value, nil
}

// The to-do list of examples/todo on the command line. First generate a client in this directory (see docs/reference/GO.md).
//
//	go run . add 'Buy milk'
//	go run . list
//	go run . done 1766400000000-3f2a1b
//	go run . follow     # prints all to-dos, and then every change
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"time"

	"example.com/app/insi"
)

type todo struct {
	Title string `json:"title"`
	Done  bool   `json:"done"`
}

var (
	ctx       = context.Background()
	prefix    = "todo:"
	url       = cmp.Or(os.Getenv("INSI_URL"), "http://localhost:8080")
	client, _ = insi.NewClientWithResponses(url, insi.WithHTTPClient(sender{}))
)

// sender adds the API key to requests, and returns the server's message as an error if one fails.
type sender struct{}

func (sender) Do(request *http.Request) (*http.Response, error) {
	request.Header.Set("Authorization", "Bearer "+os.Getenv("INSI_API_KEY"))
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	defer response.Body.Close()
	var failure insi.Error
	return nil, cmp.Or(json.NewDecoder(response.Body).Decode(&failure), errors.New(failure.Message))
}

func main() {
	log.SetFlags(0)
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "add":
		key := fmt.Sprintf("%s%d-%06x", prefix, time.Now().UnixMilli(), rand.IntN(1<<24))
		_, err := client.ValueSetWithResponse(ctx, nil, insi.NewValue{Key: key, Value: text(todo{Title: args[1]})})
		check(err)
	case len(args) == 2 && args[0] == "done":
		finish(prefix + args[1])
	case len(args) == 1 && args[0] == "list":
		list()
	case len(args) == 1 && args[0] == "follow":
		follow(list())
	default:
		log.Fatal("usage: todo add TITLE | done ID | list | follow")
	}
}

// finish fails if someone else changes the to-do at the same time.
func finish(key string) {
	withRevision := true
	found, err := client.ValueGetWithResponse(ctx, &insi.ValueGetParams{Key: key, Meta: &withRevision})
	check(err)
	changed := parse(found.JSON200.Data)
	changed.Done = true
	change := insi.ValueChange{Key: key, Revision: found.JSON200.Revision, NewValue: text(changed)}
	_, err = client.ValueCasWithResponse(ctx, nil, change)
	check(err)
}

// list prints all to-dos, and returns the revision from which to follow changes.
func list() (revision int) {
	query := insi.ValueEntriesParams{Prefix: &prefix}
	for {
		page, err := client.ValueEntriesWithResponse(ctx, &query)
		check(err)
		for _, entry := range page.JSON200.Entries {
			show(entry.Key, &entry.Value)
		}
		revision = cmp.Or(revision, page.JSON200.AsOf)
		if query.After = page.JSON200.Next; query.After == nil {
			return revision
		}
	}
}

// follow prints every change after the revision, until the node closes the stream.
func follow(revision int) {
	response, err := client.ValueWatch(ctx, &insi.ValueWatchParams{Prefix: &prefix, Since: &revision},
		func(_ context.Context, request *http.Request) error {
			request.Header.Set("Accept", "text/event-stream")
			return nil
		})
	check(err)
	stream := bufio.NewReader(response.Body)
	for {
		line, err := stream.ReadString('\n')
		if err == io.EOF {
			log.Fatal("The node has closed the stream.")
		}
		check(err)
		if data, found := strings.CutPrefix(line, "data:"); found {
			var frame insi.WatchFrame
			check(json.Unmarshal([]byte(data), &frame))
			for _, change := range frame.Changes {
				show(change.Key, change.Value)
			}
		}
	}
}

// show prints a to-do. One without a value was deleted.
func show(key string, value *string) {
	id := strings.TrimPrefix(key, prefix)
	if value == nil {
		fmt.Println(id, "was deleted")
		return
	}
	found := parse(*value)
	box := " "
	if found.Done {
		box = "x"
	}
	fmt.Printf("%s [%s] %s\n", id, box, found.Title)
}

func parse(value string) (found todo) {
	if json.Unmarshal([]byte(value), &found) != nil {
		return todo{Title: value} // someone stored only the title
	}
	return found
}

func text(value todo) string {
	data, err := json.Marshal(value)
	check(err)
	return string(data)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

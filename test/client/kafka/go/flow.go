// Uses franz-go, and prints what it sees.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var ctx = context.Background()

func main() {
	admin := kadm.NewClient(connect())
	must(admin.CreateTopic(ctx, 3, 3, nil, "go"))
	must(admin.CreateTopic(ctx, 1, 3, nil, "go-copies"))
	committed := func(group string) (sum int64) {
		must(admin.FetchOffsets(kadm.RequireStable(ctx), group)).Each(func(each kadm.OffsetResponse) { sum += each.At })
		return sum
	}
	fmt.Println("produced:", produce())

	consumer := connect(kgo.ConsumerGroup("go"), kgo.ConsumeTopics("go"), kgo.DisableAutoCommit())
	distinct := map[string]bool{}
	for _, value := range take(consumer, 120) {
		distinct[value] = true
	}
	fmt.Println("consumed:", len(distinct))
	check(consumer.CommitUncommittedOffsets(ctx))
	consumer.Close()
	fmt.Println("committed:", committed("go"))

	transact()
	reader := connect(kgo.ConsumeTopics("go-copies"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	fmt.Println("read committed:", strings.Join(take(reader, 2), " "))
	fmt.Println("committed in transactions:", committed("go-copier"))
}

func produce() (count int) {
	codecs := []kgo.CompressionCodec{
		kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for _, codec := range codecs {
		producer := connect(kgo.ProducerBatchCompression(codec), kgo.DefaultProduceTopic("go"))
		var records []*kgo.Record
		for range 30 {
			records = append(records, kgo.KeyStringRecord(fmt.Sprint(count), fmt.Sprintf("%200d", count)))
			count++
		}
		check(producer.ProduceSync(ctx, records...).FirstErr())
		producer.Close()
	}
	return count
}

// Only the first two transactions read a record, and the second transaction is aborted.
func transact() {
	session := must(kgo.NewGroupTransactSession(
		seeds(), kgo.TransactionalID("go"), kgo.ConsumerGroup("go-copier"), kgo.ConsumeTopics("go"),
		kgo.DefaultProduceTopic("go-copies"),
	))
	defer session.Close()
	for _, value := range []string{"first", "aborted", "last"} {
		check(session.Begin())
		if value != "last" {
			check(session.PollRecords(ctx, 1).Err())
		}
		check(session.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
		must(session.End(ctx, value != "aborted"))
	}
}

func take(client *kgo.Client, count int) (values []string) {
	for len(values) < count {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
	}
	return values
}

func seeds() kgo.Opt {
	return kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
}

func connect(options ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(options, seeds())...))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

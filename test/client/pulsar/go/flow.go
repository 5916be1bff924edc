// Uses three peers with Pulsar's Go client. The arguments are the service URLs of the peers.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func send(producer pulsar.Producer, count int) {
	for i := range count {
		message := &pulsar.ProducerMessage{Payload: fmt.Append(nil, i), Key: fmt.Sprint(i % 7)}
		producer.SendAsync(ctx, message, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) { check(err) })
	}
	check(producer.Flush())
}

func subscriptions(writer, reader pulsar.Client) {
	for at, name := range []string{"exclusive", "shared", "failover", "keys"} {
		consumer := must(reader.Subscribe(pulsar.ConsumerOptions{
			Topic: name, SubscriptionName: "s", Type: pulsar.SubscriptionType(at), AckWithResponse: true,
			EnableBatchIndexAcknowledgment: true,
		}))
		options := pulsar.ProducerOptions{Topic: name, CompressionType: pulsar.CompressionType(at)}
		send(must(writer.CreateProducer(options)), 20)
		inOrder := 0
		for i := range 20 {
			message := must(consumer.Receive(ctx))
			if string(message.Payload()) == fmt.Sprint(i) {
				inOrder++
			}
			check(consumer.Ack(message))
		}
		check(consumer.Unsubscribe())
		fmt.Printf("%s: %d in order\n", name, inOrder)
	}
}

func deadLetters(writer, reader pulsar.Client) {
	dead := must(writer.Subscribe(pulsar.ConsumerOptions{Topic: "dead", SubscriptionName: "s"}))
	consumer := must(reader.Subscribe(pulsar.ConsumerOptions{
		Topic: "jobs", SubscriptionName: "s", Type: pulsar.Shared, NackRedeliveryDelay: 50 * time.Millisecond,
		DLQ: &pulsar.DLQPolicy{MaxDeliveries: 2, DeadLetterTopic: "dead"},
	}))
	send(must(writer.CreateProducer(pulsar.ProducerOptions{Topic: "jobs"})), 1)
	for range 2 {
		message := must(consumer.Receive(ctx))
		fmt.Println("redeliveries:", message.RedeliveryCount())
		consumer.Nack(message)
	}
	fmt.Println("dead:", string(must(dead.Receive(ctx)).Payload()))
}

func readers(writer, client pulsar.Client) {
	send(must(writer.CreateProducer(pulsar.ProducerOptions{Topic: "history"})), 5)
	read := func(start pulsar.MessageID) (ids []pulsar.MessageID) {
		reader := must(client.CreateReader(pulsar.ReaderOptions{Topic: "history", StartMessageID: start}))
		defer reader.Close()
		var values []string
		for reader.HasNext() {
			message := must(reader.Next(ctx))
			ids, values = append(ids, message.ID()), append(values, string(message.Payload()))
		}
		fmt.Println("read:", strings.Join(values, " "))
		return ids
	}
	read(read(pulsar.EarliestMessageID())[2])
}

func transactions(writer, reader pulsar.Client) {
	consumer := must(reader.Subscribe(pulsar.ConsumerOptions{Topic: "payments", SubscriptionName: "s"}))
	producer := must(writer.CreateProducer(pulsar.ProducerOptions{Topic: "payments"}))
	for _, value := range []string{"aborted", "committed"} {
		transaction := must(writer.NewTransaction(time.Minute))
		must(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(value), Transaction: transaction}))
		if value == "aborted" {
			check(transaction.Abort(ctx))
		} else {
			check(transaction.Commit(ctx))
		}
	}
	fmt.Println("after transactions:", string(must(consumer.Receive(ctx)).Payload()))
}

func refusals(writer, reader pulsar.Client) {
	consumer := must(reader.Subscribe(pulsar.ConsumerOptions{Topic: "checked", SubscriptionName: "s"}))
	producer := must(writer.CreateProducer(pulsar.ProducerOptions{Topic: "checked", SendTimeout: 5 * time.Second}))
	_, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("not a number")})
	must(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("1")}))
	fmt.Println("required schema:", err != nil, string(must(consumer.Receive(ctx)).Payload()))
}

func main() {
	var clients []pulsar.Client
	for _, url := range os.Args[1:] {
		clients = append(clients, must(pulsar.NewClient(pulsar.ClientOptions{URL: url, EnableTransaction: true})))
	}
	subscriptions(clients[0], clients[1])
	deadLetters(clients[1], clients[2])
	readers(clients[2], clients[0])
	transactions(clients[0], clients[2])
	refusals(clients[0], clients[1])
}

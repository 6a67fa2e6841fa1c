#!/usr/bin/env python3
"""How peers share out passes, streams and the script's batch, on a board with simulated delays."""

import collections
import heapq
import unittest
from unittest import mock

import torch
from moshpit._data.board import Company
from moshpit._data.division import Division, Part
from moshpit._data.lanes import Lanes
from moshpit._data.ledger import Choice, Layout, Ledger
from moshpit._data.pace import Pace
from moshpit._data.passes import SampleOrder
from moshpit._data.shuffle import Shuffle
from moshpit._step.clipping import Clipper, Gradients

KEY = b"the data"


class Network:
    def __init__(self, pauses, delay):
        self.now, self.delay, self.pauses, self.posts = 0.0, delay, pauses, []

    def run(self, takers, count):
        """Returns the peer and the batch of each of the fleet's first steps."""
        for taker in takers:
            taker(None)
        due, taken = [(self.delay + peer * 1e-3, peer) for peer in range(len(takers))], []
        while len(taken) < count:
            self.now, peer = heapq.heappop(due)
            taken.append((peer, takers[peer](peer)))
            heapq.heappush(due, (self.now + self.pauses[peer], peer))
        return taken


class Board:
    def __init__(self, network, index):
        self.network, self.own_id = network, str(index)

    @property
    def company(self):
        return Company(len(self.network.pauses), time=self.network.now)

    def post(self, _key, entry):
        self.network.posts.append((self.network.now + self.network.delay, self.own_id, entry))

    def entries(self, _key):
        return {peer: entry for at, peer, entry in self.network.posts[-200:]
                if at <= self.network.now and peer != self.own_id}


def from_stream(board, length):
    lanes, at = Lanes(board, KEY), [0]

    def take(peer):
        while peer is not None:
            at[0] += 1
            epoch, batch = divmod(at[0] - 1, length)
            if lanes.take(epoch, epoch * length, batch + 1):
                return at[0] - 1
        return lanes.announce()

    return take


def from_sampler(board, length):
    order = SampleOrder(length, Shuffle(0, range(length), False), int(board.own_id), board, KEY)

    def take(peer):
        if peer is None:
            return order.announce()
        number = order.open_pass()
        return number * length + order.draw(1, number)[0]

    return take


class Sharing(unittest.TestCase):
    def taken(self, source, pauses, length=600):
        network = Network(pauses, delay=0.05)
        return network.run([source(Board(network, i), length) for i in range(len(pauses))], 1200)

    def test_unequal_machines_cover_the_data_once(self):
        for source in (from_stream, from_sampler):
            for pauses in ([0.3] * 3, [0.1] * 8, [0.1, 0.2, 0.4, 0.4], [0.1, 0.1, 5.0]):
                with self.subTest(source=source.__name__, pauses=pauses):
                    counts = collections.Counter(one for _, one in self.taken(source, pauses))
                    self.assertGreaterEqual(sum(one < 1200 for one in counts), 0.97 * 1200)

    def test_the_loaders_order_is_kept(self):
        for source, reach in ((from_stream, 30), (from_sampler, 100)):
            taken = self.taken(source, [0.1, 0.2, 0.4])
            self.assertLess(max(batch - at for at, (_, batch) in enumerate(taken)), reach)

    def test_a_lone_machine_takes_everything_in_order(self):
        for source in (from_stream, from_sampler):
            self.assertEqual([one for _, one in self.taken(source, [0.1])], list(range(1200)))

    def test_blocks_keep_batches_whole(self):
        ledger = Ledger(100_003, seed=1)
        ledger.begin(0, Layout(unit=7))
        blocks = list(iter(lambda: ledger.take(Choice(among=500)), None))
        self.assertEqual({block.start % 7 for block in blocks}, {0})
        self.assertEqual(sorted(one for block in blocks for one in block), list(range(100_003)))

    def test_a_newcomer_takes_over_the_layout_of_the_pass(self):
        first, newcomer = Ledger(100, 1), Ledger(100, 2)
        first.begin(0, Layout(4, True))
        newcomer.begin(0, Layout(10))
        for ledger in (first, first, first, newcomer):
            ledger.take(Choice())
        first.merge(newcomer.entry())
        newcomer.merge(first.entry())
        self.assertEqual([one.take(Choice()) for one in (first, newcomer)], [range(12, 16)] * 2)

    def test_the_entry_of_an_older_checkpoint_opens(self):
        ledger = Ledger(10, 1)
        ledger.merge((0b1111110101 << 32 | 3).to_bytes(512, "little"))
        self.assertEqual(list(iter(lambda: ledger.take(Choice()), None)),
                         [range(31, 32), range(33, 34)])


class Dividing(unittest.TestCase):
    def part(self, whole, throughput, seconds=float, least=1, is_ahead=False):
        division = Division(whole, Part(1, least))
        for _ in range(50):
            division.step_ended(division.part.samples, seconds(division.part.samples))
            division.choose(throughput, is_ahead)
        return division.part

    def test_the_accumulation_is_divided_first(self):
        parts = [self.part(Part(4, 8), machines) for machines in (1, 1.1, 2, 4, 8, 100)]
        self.assertEqual(parts, [(4, 8), (4, 8), (2, 8), (1, 8), (1, 4), (1, 1)])

    def test_only_while_steps_get_shorter(self):
        self.assertEqual(self.part(Part(1, 64), 16, lambda samples: max(samples, 16)), (1, 16))
        self.assertEqual(self.part(Part(1, 64), 16, lambda _: 1), (1, 64))

    def test_the_least_size_holds(self):
        self.assertEqual(self.part(Part(1, 32), 16, least=8), (1, 8))

    def test_a_machine_that_is_ahead_takes_more(self):
        parts = [self.part(Part(1, 12), 2.6, is_ahead=one) for one in (False, True)]
        self.assertEqual(parts, [(1, 4), (1, 6)])

    def test_the_part_grows_when_machines_leave(self):
        division = Division(Part(2, 8), Part(1, 1))
        for throughput in [4] * 20 + [1]:
            before = division.part
            division.step_ended(before.samples, before.samples)
            division.choose(throughput, False)
        self.assertEqual((before, division.part), ((1, 4), (2, 8)))

    def test_a_part_that_is_only_tried_is_not_announced(self):
        def said(seconds):
            reader = mock.Mock(shared=mock.Mock(size=16, whole_size=16))
            feed = mock.Mock(readers_in_use=lambda: [reader])
            feed.board.company.throughput = 2
            pace = Pace(feed, torch.nn.Identity(), keeps_batch=True)
            with mock.patch("moshpit._data.pace.logger") as logger:
                for _ in range(20):
                    reader.used = [reader.shared.size / 16]
                    pace.step_begins()
                    pace.step_ended(seconds(reader.shared.size), False)
            return [call.args[1] for call in logger.info.call_args_list]

        self.assertEqual(said(float), [50])
        self.assertEqual(said(lambda _: 1), [])


class Places(unittest.TestCase):
    def test_a_place_gets_all_kinds_of_periodic_data(self):
        ledger = Ledger(900, 0)
        kinds = collections.Counter(ledger.take(Choice(900, 0, 3)).start % 3 for _ in range(300))
        self.assertGreater(min(kinds[kind] for kind in range(3)), 70)


class Clipping(unittest.TestCase):
    def clipped(self, parts, gradients):
        clipper, weight, results = Clipper(1.0), torch.zeros(1, requires_grad=True), []
        clipper.parts = parts
        for gradient in gradients:
            weight.grad = torch.tensor([gradient])
            clipper.clip(Gradients([weight]))
            results.append(round(weight.grad.item(), 2))
        return results

    def test_a_whole_batch_is_clipped_by_its_own_norm(self):
        self.assertEqual(self.clipped(1, [0.5, 7.0, -1e6]), [0.5, 1, -1])

    def test_the_parts_of_a_batch_keep_their_proportions(self):
        self.assertEqual(self.clipped(2, [1.0, 7.0, 1.0, 7.0])[1:], [1.4, 0.2, 1.4])

    def test_a_spike_is_bounded_and_soon_forgotten(self):
        self.assertEqual(self.clipped(4, [0.5] * 3 + [1e6] + [0.5] * 4)[3:], [2, 0, 0, 0, 0.5])


if __name__ == "__main__":
    unittest.main()

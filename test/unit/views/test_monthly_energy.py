"""The sums of each month's energy."""

from datetime import UTC, datetime

from sample_history import KWH, month

from homelab_api.v2alpha1.history import EnergyMonth, History
from homelab_autoscaler.views.months import Amount, monthly_energy
from homelab_autoscaler.views.recorded import RecordedMachine


def machine(name, *months, pool="rack"):
    history = History(months=list(months))
    return RecordedMachine("lab", name, pool, None, is_deleted=False, history=history, problem="", at=datetime.now(UTC))


def test_months_are_summed_by_pool_and_in_total_at_the_price_of_their_time():
    monthly = monthly_energy(
        [
            machine("a", month("2026-01", 10, 20, 0.5), month("2026-02", 10, 20, 0.25)),
            machine("b", month("2026-02", 4, 8, 0.25), pool="desk"),
        ]
    )

    assert [(it.title, it.total.saved_kwh, it.total.saved_cost) for it in monthly.months] == [
        ("January 2026", 20, 10),
        ("February 2026", 28, 7),
    ]
    assert [(pool.name, pool.figures.cost) for pool in monthly.months[1].groups] == [("desk", 1), ("rack", 2.5)]
    assert (monthly.total.kwh, monthly.total.saved_cost, monthly.total.currency) == (24, 17, "EUR")


def test_different_currencies_are_listed_and_never_added():
    total = monthly_energy([machine("a", month("2026-01", 10, 20, 0.5), month("2026-01", 2, 4, 1, "CHF"))]).total

    assert (total.kwh, total.cost, total.saved_cost, total.currency) == (12, None, None, None)
    assert total.amounts == (Amount("CHF", 2, 4), Amount("EUR", 5, 10))


def test_sum_with_a_machine_without_a_price_is_marked_as_incomplete():
    total = monthly_energy([machine("a", month("2026-01", 10, 20, 0.5)), machine("b", month("2026-01", 1, 1))]).total

    assert (total.kwh, total.cost, total.partly_priced) == (11, 5, True)


def test_machine_without_watts_has_unknown_figures_instead_of_zeros():
    unmetered = EnergyMonth(month="2026-01", on_seconds=3600, unknown_watts_seconds=3600, currency="EUR")
    metered = EnergyMonth(month="2026-01", joules=KWH, measured_joules=KWH, currency="EUR", cost_micros=300_000)

    (report,) = monthly_energy([machine("a", unmetered), machine("b", metered)]).months

    assert [(it.figures.kwh, it.figures.cost, it.figures.saved_cost) for it in report.machines] == [
        (None, None, None),
        (1, 0.3, None),
    ]
    assert (report.total.kwh, report.total.partial, report.total.saved_kwh) == (1, True, None)

-- The transactions of wholesale.mjs for PostgreSQL. Sequential scans are off, because plans are made while some tables are empty.

create function newOrder(w_id int, d_id int, c_id int, wanted int[][]) returns bigint
language plpgsql set enable_seqscan = off as $$
declare o_id bigint; unit_price bigint;
begin
  perform from warehouse where w = w_id;
  perform from customer where w = w_id and d = d_id and c = c_id;
  update district set next = next + 1 where w = w_id and d = d_id returning next - 1 into o_id;
  insert into orders values (w_id, d_id, o_id, c_id, array_length(wanted, 1), 0);
  insert into fresh values (w_id, d_id, o_id);
  for j in 1..array_length(wanted, 1) loop
    select price into unit_price from item where i = wanted[j][1];
    update stock
      set qty = qty - wanted[j][2] + case when qty - wanted[j][2] < 10 then 91 else 0 end, sold = sold + wanted[j][2]
      where w = w_id and i = wanted[j][1];
    insert into line values (w_id, d_id, o_id, j, wanted[j][1], wanted[j][2], unit_price * wanted[j][2], 0);
  end loop;
  return o_id;
end $$;

-- The warehouse comes last, so that its lock is held briefly.
create function payment(w_id int, d_id int, c_id int, paid int) returns bigint
language plpgsql set enable_seqscan = off as $$
declare number bigint;
begin
  update district set ytd = ytd + paid where w = w_id and d = d_id;
  update customer set balance = balance - paid, payments = payments + 1
    where w = w_id and d = d_id and c = c_id returning payments into number;
  insert into history values (w_id, d_id, c_id, number, paid);
  update warehouse set ytd = ytd + paid where w = w_id;
  return number;
end $$;

create function delivery(w_id int) returns bigint
language plpgsql set enable_seqscan = off as $$
declare o_id bigint; c_id bigint; total bigint;
begin
  for d_id in 1..10 loop
    select o into o_id from fresh where w = w_id and d = d_id order by o limit 1 for update skip locked;
    continue when o_id is null;
    delete from fresh where w = w_id and d = d_id and o = o_id;
    update orders set carrier = 1 where w = w_id and d = d_id and o = o_id returning c into c_id;
    update line set delivered = 1 where w = w_id and d = d_id and o = o_id;
    select sum(amount) into total from line where w = w_id and d = d_id and o = o_id;
    update customer set balance = balance + total where w = w_id and d = d_id and c = c_id;
  end loop;
  return o_id;
end $$;

create function status(w_id int, d_id int, c_id int) returns bigint
language plpgsql set enable_seqscan = off as $$
declare o_id bigint; result bigint;
begin
  perform from customer where w = w_id and d = d_id and c = c_id;
  select max(o) into o_id from orders where w = w_id and d = d_id and c = c_id;
  select count(amount) into result from line where w = w_id and d = d_id and o = o_id;
  return result;
end $$;

create function stockLevel(w_id int, d_id int) returns bigint
language plpgsql set enable_seqscan = off as $$
declare oldest bigint; result bigint;
begin
  select next - 20 into oldest from district where w = w_id and d = d_id;
  select count(*) into result from (select distinct i from line where w = w_id and d = d_id and o >= oldest) recent
    where (select qty from stock where stock.w = w_id and stock.i = recent.i) < 15;
  return result;
end $$;
